package main

import (
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// translateSyntax rewrites the syntax of other tools into this program's: `help topic` (git), `get topics` (kubectl) and
// `consume --topic orders --from-beginning` (Kafka). A valid command line is unchanged.
func translateSyntax(app *kong.Application, args []string) []string {
	args = slices.Clone(args)
	if len(args) > 0 && args[0] == "help" {
		return append(args[1:], "--help")
	}
	keyless := len(args) == 2 && args[0] == "get" // so it is not the command get
	if keyless || len(args) > 1 && childOf(app.Node, args[0]) == nil {
		if noun := childOf(app.Node, args[1]); noun != nil && childOf(noun, args[0]) != nil {
			args[0], args[1] = args[1], args[0]
		}
	}
	node, depth := app.Node, 0
	for depth < len(args) && childOf(node, args[depth]) != nil {
		node = childOf(node, args[depth])
		depth++
	}
	if len(node.Positional) == 0 || !strings.HasSuffix(node.Positional[0].Tag.Get("complete"), "topic") || flagOf(node, "--topic") != nil {
		return args
	}
	if node.Name == "consume" { // consume starts at the beginning by default
		args = slices.DeleteFunc(args, func(arg string) bool { return arg == "--from-beginning" })
	}
	for i := depth; i < len(args); i++ {
		topic, joined := strings.CutPrefix(args[i], "--topic=")
		rest := args[i+1:]
		if args[i] == "--topic" && len(rest) > 0 {
			topic, rest = rest[0], rest[1:]
		} else if !joined {
			continue
		}
		return slices.Concat(args[:depth], []string{topic}, args[depth:i], rest)
	}
	return args
}

func childOf(node *kong.Node, name string) *kong.Node {
	for _, child := range node.Children {
		if child.Name == name || slices.Contains(child.Aliases, name) {
			return child
		}
	}
	return nil
}
