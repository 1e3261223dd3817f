package cli

import (
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/alecthomas/kong"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
)

// kubernetes matches the variables that Kubernetes sets in every container for a service named chronik or chronik-kafka.
var kubernetes = regexp.MustCompile(`_SERVICE_(HOST|PORT(_\w+)?)$|_PORT(_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?$`)

var allCommands = sync.OnceValue(func() *kong.Application { return newParser(new(cli), io.Discard, io.Discard).Model })

// environmentWarnings is unknownVariables for this process. It describes all commands only if this one leaves a variable unread.
func environmentWarnings(a *client.App, all bool) []string {
	if len(unknownVariables(a.Model, os.Environ(), true)) == 0 {
		return nil
	}
	return unknownVariables(allCommands(), os.Environ(), all)
}

// unknownVariables warns of environment variables that look like flags but match none. It omits their values, which may
// be secret. Unless all is set, it skips variables that resemble no flag, because wrapper scripts have their own.
func unknownVariables(app *kong.Application, environment []string, all bool) (warnings []string) {
	known := []string{client.PasswordVariable}
	_ = kong.Visit(app, func(node kong.Visitable, next kong.Next) error { // this visitor returns no error
		if flag, ok := node.(*kong.Flag); ok {
			known = append(known, flag.Envs...)
		}
		return next(nil)
	})
	for _, variable := range environment {
		name, _, _ := strings.Cut(variable, "=")
		if !strings.HasPrefix(strings.ToUpper(name), "CHRONIK_") || slices.Contains(known, name) || kubernetes.MatchString(name) {
			continue
		}
		if hint := cmdline.Suggest(name, known); hint != "" || all {
			warnings = append(warnings, "no flag reads the variable "+name+hint)
		}
	}
	slices.Sort(warnings)
	return warnings
}
