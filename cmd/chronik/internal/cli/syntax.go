package cli

import (
	"slices"

	"github.com/alecthomas/kong"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
)

// translateSyntax rewrites what the parser cannot read: global flags before the command, and `topic produce` and `topic consume`.
// A command line that is valid as it is keeps its meaning.
func translateSyntax(app *kong.Application, args []string) []string {
	args, global := cutGlobalFlags(app.Node, args)
	if len(args) > 1 && (args[0] == "topic" || args[0] == "topics") && (args[1] == "produce" || args[1] == "consume") {
		args = args[1:]
	}
	node, depth := app.Node, 0
	for depth < len(args) && cmdline.ChildOf(node, args[depth]) != nil {
		node = cmdline.ChildOf(node, args[depth])
		depth++
	}
	if len(node.Children) > 0 { // the command is incomplete: drop the flags that it lacks, so that the parser prints help or names the missing command
		return append(slices.DeleteFunc(global, func(flag []string) bool { return cmdline.FlagOf(node, flag[0]) == nil }).words(), args...)
	}
	// A later flag replaces a leading one, as after an alias. Two lists of addresses would otherwise be merged.
	global = slices.DeleteFunc(global, func(leading []string) bool {
		flag := cmdline.FlagOf(node, leading[0])
		return flag != nil && flag.IsCumulative() && hasFlag(node, args[depth:], flag)
	})
	return slices.Concat(args[:depth], global.words(), args[depth:])
}

// hasFlag reports whether a command's arguments set a flag.
func hasFlag(command *kong.Node, args []string, want *kong.Flag) bool {
	for i := 0; i < len(args) && args[i] != "--"; i++ {
		if flag := cmdline.FlagOf(command, args[i]); flag == want {
			return true
		} else if flag != nil {
			i += cmdline.WordsOfFlag(flag, args[i]) - 1
		}
	}
	return false
}

// typedFlags are flags as they were typed, each with its value.
type typedFlags [][]string

func (f typedFlags) words() []string { return slices.Concat(f...) }

// cutGlobalFlags takes out the global flags that come before the last word of the command.
func cutGlobalFlags(node *kong.Node, args []string) (rest []string, global typedFlags) {
	for len(args) > 0 && len(node.Children) > 0 {
		if child := cmdline.ChildOf(node, args[0]); child != nil {
			node, rest, args = child, append(rest, args[0]), args[1:]
			continue
		}
		n := 0
		for _, leaf := range node.Leaves(false) {
			if flag := cmdline.FlagOf(leaf, args[0]); flag != nil && isGlobal(leaf, flag) {
				n = cmdline.WordsOfFlag(flag, args[0])
			}
		}
		if n == 0 || n > len(args) {
			break
		}
		global, args = append(global, args[:n]), args[n:]
	}
	return append(rest, args...), global
}

// isGlobal reports whether a flag of a command is one of the program's own, or of client.Flags.
func isGlobal(command *kong.Node, flag *kong.Flag) bool {
	return flag.Group != nil || !slices.Contains(command.Flags, flag)
}
