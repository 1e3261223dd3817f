package cmdline

import (
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// ChildOf returns the subcommand that has a name or an alias, or nil.
func ChildOf(node *kong.Node, name string) *kong.Node {
	for _, child := range node.Children {
		if child.Name == name || slices.Contains(child.Aliases, name) {
			return child
		}
	}
	return nil
}

// FlagOf returns the flag of a command that a word such as --user, --user=alice, -b or -bHOST gives, or nil.
func FlagOf(node *kong.Node, word string) *kong.Flag {
	name, _, _ := strings.Cut(word, "=")
	name, long := strings.CutPrefix(name, "--")
	for _, flag := range slices.Concat(node.AllFlags(false)...) {
		if long && (name == flag.Name || slices.Contains(flag.Aliases, name)) || flag.Short != 0 && strings.HasPrefix(word, "-"+string(flag.Short)) {
			return flag
		}
	}
	return nil
}

// WordsOfFlag returns 2 if the value of a flag is the word after this one, and otherwise 1.
func WordsOfFlag(flag *kong.Flag, word string) int {
	if flag.IsBool() || strings.Contains(word, "=") || !strings.HasPrefix(word, "--") && len(word) > 2 {
		return 1
	}
	return 2
}
