// Package cli parses the command line, runs the command that it names, and turns the result into an exit code. The commands are
// in the packages topics, records, search, cluster and security, and what they share is in client. Tests that start a node are
// all here, because each test binary that has a broker is slow to link.
package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/cluster"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/records"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/search"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/security"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/topics"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/serve"
)

// version is that of the program.
var version = "dev"

// cli is the command line. Every flag has an environment variable, unless its help names none: CHRONIK_
// and the name in upper snake case.
type cli struct {
	JSON        bool        `name:"json" help:"Machine-readable output."`
	VersionFlag versionFlag `name:"version" help:"Print the version." env:"-"`

	Serve       serveCmd              `cmd:"" section:"Run a node" help:"Run a node."`
	Demo        demoCmd               `cmd:"" section:"Run a node" help:"Start a temporary node with sample data to search."`
	Status      cluster.StatusCmd     `cmd:"" section:"Operations" help:"Show the health of the cluster."`
	Health      cluster.HealthCmd     `cmd:"" section:"Operations" help:"Health check: exit with 0 if the node serves clients."`
	Topic       topics.TopicCmd       `cmd:"" section:"Topics and clients" aliases:"topics" help:"Create, list, describe, alter and delete topics."`
	Produce     records.ProduceCmd    `cmd:"" section:"Records" help:"Produce records from standard input or a file."`
	Consume     records.ConsumeCmd    `cmd:"" section:"Records" help:"Print the records of a topic."`
	Search      search.Cmd            `cmd:"" section:"Records" help:"Search the records of a searchable topic."`
	Get         search.GetCmd         `cmd:"" section:"Records" help:"Print the latest record with a key."`
	SavedSearch search.SavedSearchCmd `cmd:"" section:"Records" aliases:"saved-searches" help:"Save searches, and turn them into alerts."`
	Schema      records.SchemaCmd     `cmd:"" section:"Topics and clients" aliases:"schemas" help:"Manage the Avro, Protobuf and JSON schemas of the schema registry."`
	Group       topics.GroupCmd       `cmd:"" section:"Topics and clients" aliases:"groups" help:"List, describe, reset and delete consumer groups."`
	Txn         topics.TxnCmd         `cmd:"" section:"Topics and clients" aliases:"txns,transaction,transactions" help:"List, describe and abort transactions."`
	User        security.UserCmd      `cmd:"" section:"Access control" aliases:"users" help:"Manage users and their passwords."`
	Key         security.KeyCmd       `cmd:"" section:"Access control" aliases:"keys" help:"Create, list and delete API keys for the HTTP port."`
	ACL         security.ACLCmd       `cmd:"" section:"Access control" name:"acl" aliases:"acls" help:"Manage ACLs (authorization)."`
	Quota       security.QuotaCmd     `cmd:"" section:"Access control" aliases:"quotas" help:"Manage rate limits for users, client ids and IP addresses."`
	Tenant      security.TenantCmd    `cmd:"" section:"Access control" aliases:"tenants" help:"Create, limit, suspend and delete tenants."`
	Security    security.Cmd          `cmd:"" section:"Access control" help:"Show or set whether ACLs are enforced."`
	Cluster     cluster.Cmd           `cmd:"" section:"Operations" help:"Manage brokers, reassignments, elections, configs and upgrades."`
	Backup      cluster.BackupCmd     `cmd:"" section:"Operations" aliases:"backups" help:"Make, list and verify backups. To restore one, see serve --restore."`
	Mirror      topics.MirrorCmd      `cmd:"" section:"Operations" aliases:"mirrors" help:"Copy topics from another cluster at the same offsets, and migrate (preview)."`
	Profile     client.ProfileCmd     `cmd:"" section:"This program" aliases:"profiles" help:"Save the addresses and credentials of clusters, and switch between them."`
	Log         cluster.LogCmd        `cmd:"" section:"Operations" help:"Inspect segment files; change log levels."`
	Debug       cluster.DebugCmd      `cmd:"" section:"Operations" help:"Collect diagnostics for a bug report."`
	Version     versionCmd            `cmd:"" section:"This program" help:"Print the version."`
	Watch       watchCmd              `cmd:"" hidden:"" help:"Kill the parent process when it hangs. Started by serve --watchdog."`
	Completion  completionCmd         `cmd:"" section:"This program" help:"Print a completion script for a shell."`
	Man         manCmd                `cmd:"" section:"This program" help:"Print the manual page, for man -l -."`
	Complete    completeCmd           `cmd:"" hidden:"" help:"Print what may come next. Called by completion scripts."`
}

// Main runs the command line of this process, and returns the exit code.
func Main(release string) int {
	version = release
	ctx, stop := cmdline.Interruptible(context.Background())
	defer stop()
	return run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr)
}

// run is Main with its arguments and streams passed in.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) (code int) {
	defer func() {
		switch e := recover().(type) {
		case nil:
		case cmdline.Exit:
			code = e.Code
		default:
			panic(e)
		}
	}()
	var c cli
	parser := newParser(&c, stdout, stderr, onlyCommand(args)...)
	args = translateSyntax(parser.Model, args)
	var parsed *kong.Context
	var err error
	if len(args) > 0 && args[0] == "serve" {
		parsed, err = c.Serve.Parse(parser, args, os.LookupEnv)
	} else {
		parsed, err = parser.Parse(args)
	}
	a := &client.App{Ctx: ctx, Stdin: stdin, Stdout: stdout, Stderr: stderr, JSON: c.JSON || err != nil && slices.Contains(args, "--json"), Model: parser.Model}
	if err == nil {
		if parsed.Selected().Name != "serve" { // serve logs these warnings instead
			a.GuardTerminals()
			for _, warning := range environmentWarnings(a, false) {
				if !a.JSON { // it is not about the result, and would come with every command of a script
					a.Note("warning", warning)
				}
			}
		}
		err = execute(a, parsed)
	}
	return exitCode(a, err)
}

// onlyCommand leaves the other commands out of the parser if the first argument names one. Describing all of them takes
// more time than the rest of a command's start, and some megabytes.
func onlyCommand(args []string) []kong.Option {
	if len(args) == 0 || args[0] == "man" || args[0] == "complete" { // these describe the others
		return nil
	}
	if args[0] == "topic" && (slices.Contains(args, "produce") || slices.Contains(args, "consume")) { // see translateSyntax
		return nil
	}
	var others []string
	named := false
	for field := range reflect.TypeFor[cli]().Fields() {
		_, command := field.Tag.Lookup("cmd")
		switch {
		case command && strings.ToLower(field.Name) == args[0]:
			named = true
		case command:
			others = append(others, field.Name)
		}
	}
	if !named {
		return nil
	}
	return []kong.Option{kong.IgnoreFields(`^cli\.(` + strings.Join(others, "|") + `)$`)}
}

// newParser reads command lines into c.
func newParser(c *cli, stdout, stderr io.Writer, more ...kong.Option) *kong.Kong {
	parser, err := kong.New(c, append(append(cmdline.Options(), more...),
		kong.Name("chronik"),
		kong.Description("A Kafka-compatible streaming broker whose topics you can search, in one binary.\n\nStart one with `chronik serve`; any Kafka client can use it at 127.0.0.1:9092."),
		serve.Defaults(),
		kong.Writers(stdout, stderr),
		kong.Exit(func(code int) { panic(cmdline.Exit{Code: code}) }),
		kong.Help(printHelp),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, WrapUpperBound: 100}),
	)...)
	if err != nil {
		panic(err) // the structs above are wrong
	}
	return parser
}

type versionCmd struct{}

func (versionCmd) Run(a *client.App) error {
	if a.JSON {
		return a.PrintJSON(map[string]string{"version": version})
	}
	_, err := fmt.Fprintln(a.Stdout, "chronik", version)
	return err
}

// versionFlag is --version.
type versionFlag bool

// BeforeReset is kong's hook for flags that need no command.
func (versionFlag) BeforeReset(k *kong.Kong) error {
	_, err := fmt.Fprintln(k.Stdout, "chronik", version)
	k.Exit(0)
	return err
}
