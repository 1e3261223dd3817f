package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/config"
)

type completionCmd struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"bash, zsh or fish."`
}

// scripts delegate completion to the program, which knows its commands and can ask a node for topic and group names.
var scripts = map[string]string{
	"bash": `_chronik() {
  local IFS=$'\n'
  COMPREPLY=($("${COMP_WORDS[0]}" complete -- "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null))
  [[ ${COMPREPLY[0]} == *= ]] && compopt -o nospace
}
complete -o default -F _chronik chronik
`,
	"zsh": `#compdef chronik
_chronik() {
  local -a found
  found=(${(f)"$("${words[1]}" complete -- "${(@)words[2,CURRENT]}" 2>/dev/null)"})
  if (( ! $#found )); then
    _files
  elif [[ $found[1] == *= ]]; then
    compadd -S '' -- $found
  else
    compadd -- $found
  fi
}
if [[ $funcstack[1] == _chronik ]]; then # loaded from $fpath by the first Tab
  _chronik
else
  compdef _chronik chronik
fi
`,
	"fish": `complete -c chronik -a '(chronik complete -- (commandline -opc)[2..] (commandline -ct) 2>/dev/null)'
`,
}

func (c *completionCmd) Run(a *client.App) error {
	_, err := fmt.Fprint(a.Stdout, scripts[c.Shell])
	return err
}

// completeCmd prints the completions of its last argument, which may be empty.
type completeCmd struct {
	Words []string `arg:"" optional:""`
}

// answerTab is how long tab completion waits for a node. Tests raise it, because the race detector is slow.
var answerTab = time.Second

func (c *completeCmd) Run(a *client.App) error {
	words := c.Words
	if len(words) == 0 {
		words = []string{""}
	}
	before, begun := words[:len(words)-1], words[len(words)-1]
	ctx, cancel := context.WithTimeout(a.Ctx, answerTab)
	defer cancel()
	for _, word := range candidates(ctx, a, before, begun) {
		if strings.HasPrefix(word, begun) {
			fmt.Fprintln(a.Stdout, word)
		}
	}
	return nil
}

// candidates returns the words that can follow the given ones.
func candidates(ctx context.Context, a *client.App, before []string, begun string) []string {
	node, arguments := a.Model.Node, 0
	words, _ := cutGlobalFlags(node, before)
	var open *kong.Flag // the flag that expects a value
	for _, word := range words {
		child := cmdline.ChildOf(node, word)
		switch {
		case open != nil:
			open = nil
		case strings.HasPrefix(word, "-"):
			if flag := cmdline.FlagOf(node, word); flag != nil && cmdline.WordsOfFlag(flag, word) == 2 {
				open = flag
			}
		case child != nil:
			node = child
		default:
			arguments++
		}
	}
	switch {
	case open != nil:
		return valuesOf(ctx, a, open.Value, before)
	case strings.HasPrefix(begun, "-"):
		return flagNames(node)
	case len(node.Children) > 0:
		return commandNames(node)
	case len(node.Positional) == 0:
		return nil
	}
	value := node.Positional[min(arguments, len(node.Positional)-1)]
	if arguments >= len(node.Positional) && !value.IsCumulative() {
		return nil
	}
	return valuesOf(ctx, a, value, before)
}

func flagNames(node *kong.Node) (names []string) {
	for _, group := range node.AllFlags(true) {
		for _, flag := range group {
			names = append(names, "--"+flag.Name)
		}
	}
	return names
}

func commandNames(node *kong.Node) (names []string) {
	for _, child := range node.Children {
		if !child.Hidden {
			names = append(names, child.Name)
		}
	}
	return names
}

// valuesOf returns the possible values of a flag or argument, from its enum and its "complete" tag.
func valuesOf(ctx context.Context, a *client.App, value *kong.Value, before []string) (values []string) {
	if value.Enum != "" {
		return strings.Split(value.Enum, ",")
	}
	switch value.Tag.Get("complete") {
	case "topic-config":
		return configNames(config.Topic)
	case "group-config":
		return configNames(config.Group)
	case "broker-config":
		return configNames(config.Broker)
	case "topic":
		ask(ctx, a, before, func(adm *kadm.Client) {
			if topics, err := adm.ListTopics(ctx); err == nil {
				values = topics.Names()
			}
		})
	case "user":
		ask(ctx, a, before, func(adm *kadm.Client) {
			if users, err := adm.DescribeUserSCRAMs(ctx); err == nil {
				for _, u := range users.Sorted() {
					values = append(values, u.User)
				}
			}
		})
	case "group":
		ask(ctx, a, before, func(adm *kadm.Client) {
			if groups, err := adm.ListGroups(ctx); err == nil {
				values = groups.Groups()
			}
		})
	}
	return values
}

func configNames(schema *config.Schema) (names []string) {
	for _, key := range schema.Keys() {
		names = append(names, key.Name+"=")
	}
	return names
}

// ask calls do with a client for the node that the words or the environment name. If no node responds, there are no
// completions.
func ask(ctx context.Context, a *client.App, words []string, do func(*kadm.Client)) {
	var named cli
	line := []string{"topic", "list"}
	quiet := &client.App{Ctx: ctx, Stdin: strings.NewReader(""), Stdout: io.Discard, Stderr: io.Discard, Given: map[string]bool{}}
	for word, flag := range map[string]string{"--bootstrap-server": "bootstrap-server", "-b": "bootstrap-server", "--profile": "profile"} {
		if i := slices.Index(words, word); i >= 0 && i+1 < len(words) {
			line, quiet.Given[flag] = append(line, words[i:i+2]...), true
		}
	}
	if _, err := newParser(&named, a.Stdout, a.Stderr).Parse(line); err != nil {
		return
	}
	flags := named.Topic.List.Flags
	flags.Timeout = answerTab
	if flags.Prepare(quiet, &named.Topic.List) != nil {
		return
	}
	cl, err := flags.Connect(quiet)
	if err != nil {
		return
	}
	defer cl.Close()
	do(kadm.NewClient(cl))
}
