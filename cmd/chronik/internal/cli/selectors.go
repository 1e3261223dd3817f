package cli

import (
	"os"
	"reflect"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
)

// A selector chooses what a command acts on. An unset shell variable makes it empty, and the command would then act on more
// than was meant, on another tenant, or on another cluster. So an empty selector is an error.
var (
	clusterSelectors = []string{"bootstrap-server", "http", "profile"}
	selectors        = append([]string{
		"tenant", "topic", "group", "transactional-id", "delegation-token", "user-resource", "client-id", "ip", "host",
		"broker", "partition", "replicas", "before", "point", "at", "as", "object-store", "data-dir",
	}, clusterSelectors...)
	// textArguments are the arguments for which the empty text is a value like any other.
	textArguments = []string{"query", "key", "words"}
)

// rejectEmptySelectors checks the flags, arguments and variables of a command.
func rejectEmptySelectors(a *client.App, parsed *kong.Context, cmd any) error {
	d, deletes := cmd.(client.Destructive)
	deletes = deletes && d.Question() != ""
	for _, step := range parsed.Path {
		value := step.Positional
		if value != nil && !deletes && slices.Contains(textArguments, value.Name) {
			continue
		}
		if step.Flag != nil && slices.Contains(selectors, step.Flag.Name) {
			value = step.Flag.Value
		}
		if value != nil && isEmpty(value.Target) {
			return cmdline.WrongUse("the value of %s is empty", value.ShortSummary())
		}
	}
	hasCluster := slices.ContainsFunc(clusterSelectors, func(name string) bool { return a.SourceOf(name) > client.FromDefault })
	for _, flag := range parsed.Selected().Flags {
		matters := flag.Name == "tenant" || (!hasCluster && slices.Contains(clusterSelectors, flag.Name))
		if !matters || a.Given[flag.Name] {
			continue
		}
		for _, name := range flag.Envs {
			if value, set := os.LookupEnv(name); set && value == "" {
				return cmdline.WrongUse("the value of %s is empty: give it one, or unset the variable", name)
			}
		}
	}
	return nil
}

func isEmpty(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Pointer:
		return !v.IsNil() && isEmpty(v.Elem())
	case reflect.String:
		return v.Len() == 0
	case reflect.Slice:
		list, _ := v.Interface().([]string)
		return v.Len() == 0 || slices.Contains(list, "")
	}
	return false
}
