package main

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/alecthomas/kong"

	"github.com/chronik-stream/chronik/internal/base/config"
)

// kubernetes matches the variables that Kubernetes sets in every container for a service named chronik or chronik-kafka.
var kubernetes = regexp.MustCompile(`_SERVICE_(HOST|PORT(_\w+)?)$|_PORT(_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?$`)

var allCommands = sync.OnceValue(func() *kong.Application { return newParser(new(cli), io.Discard, io.Discard).Model })

// environmentWarnings is unknownVariables for this process. It describes all commands only if this one leaves a variable unread.
func (a *app) environmentWarnings(all bool) []string {
	if len(unknownVariables(a.model, os.Environ(), true)) == 0 {
		return nil
	}
	return unknownVariables(allCommands(), os.Environ(), all)
}

// unknownVariables warns of environment variables that look like flags but match none. It omits their values, which may
// be secret. Unless all is set, it skips variables that resemble no flag, because wrapper scripts have their own.
func unknownVariables(app *kong.Application, environment []string, all bool) (warnings []string) {
	known := []string{passwordVariable}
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
		if hint := instead(name, known); hint != "" || all {
			warnings = append(warnings, "no flag reads the variable "+name+hint)
		}
	}
	slices.Sort(warnings)
	return warnings
}

// instead suggests the flag, variable or broker config that a wrong name most resembles, if any.
func instead(name string, known []string) string {
	for _, candidate := range known {
		if plain(candidate) == plain(name) {
			return fmt.Sprintf(": did you mean %s?", candidate)
		}
	}
	for _, key := range config.Broker.Keys() {
		if plain(key.Name) == strings.TrimPrefix(plain(name), "chronik") {
			return fmt.Sprintf(": Kafka's configs are given with --set %s=…, in CHRONIK_SET, or below set: in the file", key.Name)
		}
	}
	near, distance := "", len(strings.TrimPrefix(plain(name), "chronik"))/3+1 // allow one typo in three letters
	for _, candidate := range slices.Sorted(slices.Values(known)) {
		if d := edits(plain(candidate), plain(name)); d < distance {
			near, distance = candidate, d
		}
	}
	if near == "" {
		return ""
	}
	return fmt.Sprintf(": did you mean %s?", near)
}

var withoutSeparators = strings.NewReplacer("_", "", "-", "", ".", "")

// plain returns a name in lower case and without separators.
func plain(name string) string { return strings.ToLower(withoutSeparators.Replace(name)) }

// edits returns the edit distance between a and b.
func edits(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost++
			}
			diagonal = row[j+1]
			row[j+1] = min(cost, row[j]+1, diagonal+1)
		}
	}
	return row[len(b)]
}
