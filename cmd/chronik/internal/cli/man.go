package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
)

// manCmd prints the man page. It is generated from the same source as --help, so the two agree.
type manCmd struct {
	Date string `help:"Date in the page's footer." placeholder:"YYYY-MM-DD" env:"-"`
}

func (c *manCmd) Run(a *client.App) error {
	var page strings.Builder
	fmt.Fprintf(&page, manHead, c.Date, version, roff(a.Model.Help))
	manFlags(&page, a.Model.Flags)
	page.WriteString(".SH COMMANDS\n")
	for _, command := range a.Model.Leaves(true) {
		name, flags := "", []*kong.Flag(nil)
		for n := command; n.Parent != nil; n = n.Parent {
			name, flags = " "+n.Name+name, append(flags, n.Flags...)
		}
		fmt.Fprintf(&page, ".SS %s\n%s\n", roff("chronik"+name), roff(command.Help+" "+command.Detail))
		for _, line := range examplesOf(command) {
			fmt.Fprintf(&page, ".IP\n%s\n", roff(line))
		}
		for _, arg := range command.Positional {
			fmt.Fprintf(&page, ".TP\n\\fI%s\\fR\n%s\n", roff(arg.Summary()), roff(arg.Help))
		}
		manFlags(&page, flags)
	}
	page.WriteString(manTail)
	_, err := io.WriteString(a.Stdout, page.String())
	return err
}

func manFlags(page *strings.Builder, flags []*kong.Flag) {
	for _, flag := range flags {
		if !flag.Hidden {
			fmt.Fprintf(page, ".TP\n\\fB%s\\fR\n%s\n", roff(flag.String()), roff(kong.DefaultHelpValueFormatter(flag.Value)))
		}
	}
}

// roff escapes a line so that it prints literally, and text copied from the page works in a shell.
func roff(text string) string {
	return `\&` + roffEscapes.Replace(strings.Join(strings.Fields(text), " "))
}

var roffEscapes = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, `"`, `\(dq`, "…", "...")

const manHead = `.TH CHRONIK 1 "%s" "chronik %s"
.nh
.ad l
.SH NAME
chronik \- Kafka-compatible streaming broker whose topics can be searched
.SH SYNOPSIS
\fBchronik\fR \fIcommand\fR [\fIarguments\fR] [\fIflags\fR]
.SH DESCRIPTION
%s
.SH OPTIONS
`

const manTail = `.SH FILES
.TP
.I /etc/chronik/chronik.yaml
Flags of the node that chronik.service runs.
.TP
.I /var/lib/chronik
Its data.
.SH EXIT STATUS
0 for success, 1 for a failure, 2 when the command line is wrong.
`
