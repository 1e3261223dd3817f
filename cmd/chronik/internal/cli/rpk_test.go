package cli

import (
	"net"
	"regexp"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/broker"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
)

// TestCommandsAsUsersOfRpkTypeThem runs each line, and matches its output, standard error first, with runs of white
// space as one space.
func TestCommandsAsUsersOfRpkTypeThem(t *testing.T) {
	_, flags := node(t)
	const missing = "topic nope does not exist; `chronik topic list`"
	for _, step := range []struct {
		line string
		code int
		want string
	}{
		{"topic create t -p 2 -r 1 --set retention.ms=1d --if-not-exists", 0, "Created topic t with 2 partitions"},
		{"topic create t -p 5 --if-not-exists", 0, "already exists"},
		{"topic create t -p 5 --if-not-exists --json", 0, `"created": false.*"partitions": 2`},
		{"topic create t", 1, "already exists"},
		{"topic create bad/name --if-not-exists", 1, "characters"},
		{"topic alter t -c segment.ms=1h --config segment.bytes=2MiB --set search.enable=true", 0, "Altered"},
		{"topic describe t", 0, "retention.ms=86400000 search.enable=true segment.bytes=2097152 segment.ms=3600000"},
		{"topic alter t -p 2 -c retention.ms=1", 1, "partitions"},
		{"topic alter t -r 2 -c retention.ms=1", 1, "number of brokers"},
		{"topic alter t --delete retention", 0, "no config retention "},
		{"topic describe t", 0, "retention.ms=86400000 "},
		{"cluster config delete log.retention", 0, "no config log.retention "},
		{"group alter g --delete share.typo", 0, "no config share.typo "},
		{"cluster config set -c log.retention.ms=1d", 0, "Altered 1 config"},
		{"cluster config set", 2, "nothing to set"},

		{"produce t -p 0", 0, "Produced 5 records"},
		{"produce t -p 1", 0, "Produced 5 records"},
		{"group reset g --topic t --shift-by 1", 1, "group g (has no committed offset|does not exist)"},
		{"group reset g --topic t -p 0 --to 3 --dry-run", 0, "would be created"},
		{"group reset g --topic t -p 0 --to 3", 0, "did not exist, and was created.* t 0 3 -$"},
		{"group list", 0, "LAG g Empty .* 7$"}, // the partition without a commit counts in full
		{"group reset g --topic t --shift-by -2", 0, "t:1 has no committed offset.* t 0 1 3$"},
		{"group reset g --all-topics --shift-by -9223372036854775808", 0, "t 0 0 1$"},
		{"group reset g --all-topics --shift-by 9223372036854775807", 0, "t 0 5 0$"},
		{"group seek g --topic t --to start", 0, "^TOPIC PARTITION NEW OFFSET OLD OFFSET t 0 0 5 t 1 0 -$"},
		{"group list --json", 0, `"lag": 10`},
		{"group reset g --topic t -p 0 --to 2 --dry-run --json", 0, `"offset": 2, "end_offset": 5, "lag": 3`},
		{"group reset g --topic x --topic t --to 0 --json", 0, `^{"warning":"--topic is given more than once[^}]*} {`},
		{"topic consume t -p 0 -n 2", 0, "^1 2$"},
		{"consume t -g g --from 3 -n 1", 0, "--from does not apply"},
		{"topic list -X brokers=h", 2, "in place of rpk's -X options, use -b"},
		{"-X brokers=h topic list", 2, "in place of rpk's -X options, use -b"},
		{"consume -Xbrokers=h t", 2, "in place of rpk's -X options, use -b"},
		{"group reset g --topic t --to -2", 2, "write --shift-by -2"},
		{"group reset g --topic t --to 1 --shift-by 1", 2, "either --to or --shift-by"},
		{"group reset g --topic t", 2, "either --to or --shift-by"},
		{"group describe nope", 1, "group nope does not exist"},
		{"group delete nope", 1, "group nope does not exist"},

		{"acl create a read write --topic t* --group g", 0, "Created 4"},
		{"acl create a read --topic t* --deny", 0, "Created 1"},
		{"acl create a read --topic t* --host 10.0.0.0/8", 0, "Created 1"},
		{"acl delete a read write --topic t* --group g", 0, "Deleted 4"},
		{"acl delete a read --topic t*", 1, "no ACL matches"},
		{"acl delete a read --topic t* --host=", 2, "is empty"},
		{"acl delete a read --topic t* --host 10.0.0.0/8", 0, "Deleted 1"},
		{"acl delete a read --topic t* --deny", 0, "Deleted 1"},
		{"acl create a read write --topic t --deny --host 10.0.0.1", 0, "Created 2"},
		{"acl delete a --topic t", 0, "Deleted 2"},

		{"topic describe nope", 1, missing},
		{"topic alter nope -c retention.ms=1", 1, missing},
		{"topic alter nope -p 3", 1, missing},
		{"topic alter nope -r 1", 1, missing},
		{"topic delete nope", 1, missing},
		{"topic delete-records nope --before latest", 1, missing},
		{"topic erase nope k", 1, missing},
		{"consume nope", 1, missing},
		{"search nope", 1, missing},
		{"get nope k", 1, missing},
		{"saved-search save s nope", 1, missing},
		{"group reset g --topic nope --to latest", 1, missing},
		{"cluster reassign nope --replicas 1", 1, missing},
		{"cluster reassign nope:0 --replicas 1", 1, "nope:0: the topic or partition does not exist"},
		{"cluster elect nope:0", 1, "nope 0 the topic or partition does not exist"},
		{"cluster elect nope", 1, missing},
		{"topic list", 0, "TOPIC PARTITIONS REPLICAS t 2 1"},
	} {
		r := command(t, "1\n2\n3\n4\n5\n", append([]string{"-b", flags[1]}, strings.Fields(step.line)...)...)
		output := strings.Join(strings.Fields(r.stderr+r.stdout), " ")
		if r.code != step.code || !regexp.MustCompile(step.want).MatchString(output) {
			t.Errorf("%s: exit code %d and %q, want %d and %q", step.line, r.code, output, step.code, step.want)
		}
	}
}

func TestTopicConsumeIsConsume(t *testing.T) {
	if help := ok(t, "", "topic", "consume", "--help"); !strings.HasPrefix(help, "Usage: chronik consume") {
		t.Error(help)
	}
}

func TestDemoKeepsAnAddressThatWasGiven(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	demo := demoCmd{KafkaListen: taken.Addr().String()}
	if err := demo.listen(&client.App{Ctx: t.Context()}, &broker.Options{}); err == nil || !strings.Contains(err.Error(), "--kafka-listen") {
		t.Errorf("got %v", err)
	}
}
