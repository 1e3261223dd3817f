package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// printHelp prints an overview that fits on one screen, or a command's help with its examples and its own flags first.
func printHelp(options kong.HelpOptions, parsed *kong.Context) error {
	command := parsed.Selected()
	if command == nil {
		_, err := io.WriteString(parsed.Stdout, overview(parsed.Model))
		return err
	}
	global := &kong.Group{Key: "global", Title: "Global flags, which may also come before the command:"}
	for _, flag := range slices.Concat(command.AllFlags(false)...) {
		if isGlobal(command, flag) {
			flag.Group = global
		}
	}
	if lines := examplesOf(command); len(lines) > 0 {
		command.Detail = "Example:\n\n  " + strings.Join(lines, "\n  ") + "\n\n" + command.Detail
	}
	for node := command; node != nil; node = node.Parent {
		node.Aliases = nil // or the usage line would have them
	}
	return kong.DefaultHelpPrinter(options, parsed)
}

// sections are the headings of the overview. The tag section of a command names one.
var sections = []string{"Run a node", "Records", "Topics and clients", "Access control", "Operations", "This program"}

func overview(app *kong.Application) string {
	var commands strings.Builder
	for _, section := range sections {
		var names []string
		for _, command := range app.Children {
			if command.Tag.Get("section") == section {
				names = append(names, command.Name)
			}
		}
		fmt.Fprintf(&commands, "  %-20s %s\n", section, strings.Join(names, ", "))
	}
	return fmt.Sprintf(`Usage: chronik [flags] <command> [arguments] [flags]

%s

Commands:
%s
Global flags:
  -b, --bootstrap-server=HOST:PORT   Kafka address of the cluster
      --http=URL, --profile=NAME     Or its HTTP address, or a saved profile
      --user=NAME, --tls-ca=FILE     Authenticate, and use TLS
      --json                         Machine-readable output

Run "chronik <command> --help" for its subcommands, examples and all flags.
`, app.Help, &commands)
}

// examplesOf returns the lines of examples that run a command.
func examplesOf(command *kong.Node) (lines []string) {
	path := ""
	for node := command; node != nil; node = node.Parent {
		path = node.Name + " " + path
	}
	for line := range strings.SplitSeq(examples, "\n") {
		if len(command.Children) == 0 && strings.Contains(line+" ", path) {
			lines = append(lines, line)
		}
	}
	return lines
}

// examples has a line or more for every command, unless the command's own Help method has them.
const examples = `chronik serve --data-dir ./data --set log.retention.ms=7d
chronik demo
chronik status --check
chronik health --http 127.0.0.1:6092 --settled
chronik topic create orders -p 6 -r 3 -c retention.ms=7d
chronik topic create logs -c search.enable=true --if-not-exists
chronik topic list
chronik topic describe orders --configs
chronik topic parse nginx _value:combined --time-field time
chronik topic alter orders -c retention.ms=30d --delete segment.ms
chronik topic delete-records orders --before -7d --dry-run
chronik topic erase users u1
chronik topic delete orders payments
echo 'u1:hello' | chronik produce greetings --key-separator :
chronik produce orders orders.json
chronik produce orders-copy records.jsonl --input json
chronik consume orders --tail 10 --json
chronik consume orders --from -1h --follow --format '%k %v\n'
chronik saved-search save errors logs level:error --window 5m --above 20 --by service --notify oncall
chronik saved-search list
chronik saved-search describe errors
chronik saved-search silence errors --for 2h
chronik saved-search unsilence errors
chronik saved-search targets
chronik saved-search test oncall
chronik saved-search rule errors
chronik saved-search delete errors
chronik schema list orders-value
chronik schema get orders-value 2
chronik schema register orders-value order.avsc
chronik schema check orders-value order.avsc
chronik schema config orders-value --compatibility FULL
chronik schema delete orders-value 1
chronik schema export >schemas.json
chronik schema import http://127.0.0.1:8081
chronik group list
chronik group describe shop
chronik group alter workers --set share.auto.offset.reset=earliest
chronik group reset shop --topic orders --to -1h --dry-run
chronik group reset shop --all-topics --shift-by -100
chronik group delete shop
chronik txn list
chronik txn describe billing-1
chronik txn abort billing-1
chronik user create alice
chronik user list
chronik user delete alice
chronik user import users.txt
chronik user password alice --keep-old 24h
chronik user promote alice
chronik user demote alice
chronik key create grafana --read-only --expires 90d
chronik key list
chronik key delete ID
chronik acl create alice read --topic 'orders*' --group shop
chronik acl list alice
chronik acl delete alice read --topic 'orders*' --group shop
chronik acl delete alice --all
chronik acl why alice write --topic orders
chronik quota set alice --producer-byte-rate 10MB
chronik quota list
chronik quota delete alice
chronik tenant create acme partitions=100
chronik tenant list
chronik tenant limit acme storage_bytes=50GB
chronik tenant suspend acme
chronik tenant resume acme
chronik tenant delete acme
chronik security show
chronik security open
chronik security observe
chronik security enforce
chronik cluster brokers
chronik cluster reassign orders:0 --replicas 1,2,3 --wait
chronik cluster rebalance --dry-run
chronik cluster elect orders
chronik cluster config get log.retention.ms
chronik cluster config set log.retention.ms=3d
chronik cluster config delete log.retention.ms
chronik cluster may-stop 2 --wait
chronik cluster drain 2 --wait
chronik cluster remove 2
chronik cluster transfer-leadership --to 3
chronik cluster features
chronik cluster upgrade
chronik cluster adopt-store
chronik cluster recover --data-dir /var/lib/chronik
chronik mirror add old 'orders.*' -c search.enable=true
chronik mirror add old logs --keep -c retention.ms=90d
chronik mirror status
chronik mirror move-group old billing
chronik mirror promote old 'orders.*'
chronik backup now
chronik backup list
chronik backup restore orders --as orders-restored
chronik backup verify
chronik backup delete POINT
chronik profile create prod -b kafka.example.com:9092 --user alice --use
chronik profile use prod
chronik profile list
chronik profile delete prod
chronik log dump 00000000000000000000.log --records
chronik log level partition=debug --for 5m
chronik debug bundle report.zip
chronik version
chronik completion bash >/etc/bash_completion.d/chronik
chronik man | man -l -`
