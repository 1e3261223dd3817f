package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// guide says how to follow a page of the manual. All scripts run in the page's shell, which has guideShell's functions.
type guide struct {
	// setup creates what the page assumes, such as a running node.
	setup string
	// before maps a word of a block to a script for what the prose above that block tells the reader to do.
	before map[string]string
	// outside maps a word of a block to the outside service that the block needs. Such a block is not run.
	outside map[string]string
	// replace has pairs of a placeholder in the page's commands and its value here.
	replace []string
	// check is a script that must succeed after the last block.
	check string
}

const (
	oneNode      = "chronik serve"
	threeNodes   = "node 1; node 2; node 3; healthy"
	thirdIsEmpty = `eventually prints '^3\*\? .* 0  *0  *yes' chronik cluster brokers`
	errorLogs    = `chronik topic create logs -c search.enable=true; printf '{"level":"%s"}\n' error info error | chronik produce logs`
	// webhookOn8080 appends the body of each request for /NAME to the file NAME.posts.
	webhookOn8080 = `env node -e 'http.createServer((q, r) => q.on("end", () => r.end()).pipe(fs.createWriteStream("." + q.url + ".posts", {flags: "a"}))).listen(8080, "127.0.0.1")' &
		`
)

var guides = map[string]guide{
	"start/docker.md": {
		outside: map[string]string{"docker ": "a Docker engine"},
		// The node of the Compose file runs without a container, and 127.0.0.2 stands for the container's name.
		check: `mapfile -t flags < <(sed -n 's/^      - --/--/p' docs/start/docker.md | sed 's,=/data,=data,; s,=chronik:,=127.0.0.2:,')
			chronik serve "${flags[@]}"
			eventually chronik topic create greetings --if-not-exists --bootstrap-server=127.0.0.2:9094
			echo hello | kcat -P -b 127.0.0.2:9094 -t greetings
			kcat -L -b 127.0.0.2:9094 | grep 'at 127.0.0.2:9094'
			kcat -L -b 127.0.0.1:9092 | grep 'at 127.0.0.1:9092'
			chronik consume greetings | grep hello`,
	},
	"develop/applications.md": {setup: oneNode, before: map[string]string{"mktemp": "stop; export TMPDIR=$PWD"}},
	"develop/topics.md": {
		setup: oneNode,
		before: map[string]string{
			"--replication-factor": "node 2; node 3; eventually brokers 3",
			"topic delete-records": `echo lamp:59 | chronik produce prices --key-separator :; healthy`,
		},
		check: `chronik topic list | grep -E '^prices +1 +3$'`,
	},
	"develop/loading-files.md": {setup: oneNode, check: `diff <(chronik consume customers --json | jq -c 'del(.topic)') \
		<(chronik consume customers-copy --json | jq -c 'del(.topic)')`},
	"develop/groups.md":  {setup: oneNode},
	"develop/schemas.md": {setup: oneNode, check: "if echo plain | chronik produce payments; then exit 1; fi"},
	"develop/transactions.md": {
		setup: oneNode,
		before: map[string]string{"txn abort": `eventually prints 'invoice 17' chronik consume invoices
			{ echo init p; echo write p unfinished invoices; exec sleep 100; } |
				python "$CLIENTS"/transactor_confluent.py 127.0.0.1:9092 billing-1 &
			eventually prints Ongoing chronik txn list`},
		check: "eventually prints CompleteAbort chronik txn describe billing-1",
	},
	"search/logs.md":      {setup: oneNode, before: map[string]string{"http.ingest.enable": "stop"}},
	"search/text-logs.md": {setup: oneNode},
	"search/grafana.md":   {setup: oneNode},
	"search/alerts.md": {
		setup:   webhookOn8080 + `eval "$(make -s -n -o build run | sed 's,^bin/,,')"`,
		replace: []string{"https://hooks.example.org", "http://127.0.0.1:8080"},
		before: map[string]string{
			"saved-search targets": `eventually grep -F '[FIRING] errors: 1 record in the last 5m (the alert fires above 0).' oncall.posts; grep 'payment timeout' oncall.posts`,
			"saved-search list":    "eventually prints '^silent.* ok$' chronik saved-search list; eventually prints '^errors.* ok$' chronik saved-search list",
		},
		check: "grep SavedSearchMatches errors.rules.yml; eventually grep ChronikHeartbeat heartbeat.posts",
	},
	"migrate/elasticsearch.md": {setup: oneNode, check: "curl -s http://127.0.0.1:6092/_cat/health | grep 'chronik green'"},
	"migrate/mirrors.md": {
		setup: `chronik serve --data-dir source --kafka-listen 127.0.0.9:9092 --peer-listen 127.0.0.9:9093 \
				--gossip-listen 127.0.0.9:7946 --http-listen 127.0.0.9:6092
			chronik topic create orders --partitions 6 -b 127.0.0.9:9092
			chronik topic create logs -b 127.0.0.9:9092
			echo '{"status":"failed"}' | chronik produce orders -b 127.0.0.9:9092`,
		replace: []string{"kafka.example.org", "127.0.0.9"},
		before:  map[string]string{"mirror status": "eventually prints 'copying  0' chronik mirror status"},
		check:   "chronik search orders status:failed | grep failed; chronik topic describe logs -b 127.0.0.9:9092",
	},
	"operate/operations.md": {
		replace: []string{
			"/var/lib/chronik", "data", "0.0.0.0", "127.0.0.1", "n1.example.org", "127.0.0.1", "n2.example.org", "127.0.0.2",
			"n3.example.org", "127.0.0.3", "systemctl stop chronik", "stop 3",
		},
		before: map[string]string{
			"--bootstrap-expect": "stop; rm -r data; node 2; node 3",
			"cluster rebalance":  "healthy; chronik topic create orders --partitions 8; node 4; eventually brokers 4",
			"plan.json":          `echo '{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,2,3]}]}' >plan.json`,
			// A reassignment to a node that is down stays in progress.
			"--cancel":       "healthy; chronik cluster reassign orders:7 --replicas 1,2,3 --wait; stop 4; chronik cluster reassign orders:7 --replicas 1,2,4",
			"cluster drain":  "node 4; healthy",
			"cluster remove": thirdIsEmpty,
		},
		check: "brokers 3",
	},
	"operate/recovery.md": {
		setup:   threeNodes + "; chronik topic create orders --partitions 3; node 4; eventually brokers 4; healthy; stop 3",
		replace: []string{"TOPIC", "orders"},
		check:   "brokers 3",
	},
	"operate/monitoring.md": {setup: threeNodes, check: "chronik log level --broker 2 | grep -i 'groups.*debug'"},
	"operate/tiered-storage.md": {
		setup: "mkdir store; STORE=$PWD/store",
		check: "chronik topic describe logs | grep remote.storage.enable=false",
	},
	"operate/troubleshooting.md": {
		setup:   oneNode + "; " + errorLogs + "; chronik consume logs --group readers",
		replace: []string{"TOPIC", "logs", "GROUP", "readers", "DATA", "data"},
	},
}

// guidesOfOtherTests have commands that TestGuides leaves to the named test or make target.
var guidesOfOtherTests = map[string]string{
	"start/tutorial.md":                "TestTutorial",
	"start/install.md":                 "make dist-test, which needs systemd",
	"develop/queues.md":                "TestQueuesPage",
	"search/search.md":                 "TestSearchPage",
	"search/current-state.md":          "TestCurrentStatePage",
	"migrate/migrating.md":             "TestMigrationPage",
	"operate/backup.md":                "TestDisasterRecovery and the tests beside it",
	"operate/deleting.md":              "TestEraseFollowsTheManual",
	"kubernetes/kubernetes.md":         "make kube-test, which needs Kubernetes",
	"kubernetes/operator.md":           "make kube-test, which needs Kubernetes",
	"kubernetes/operator-resources.md": "make kube-test, which needs Kubernetes",
}

// guideShell lets one shell stand in for the reader's terminals and machines.
const guideShell = `set -o pipefail
export PATH=$PWD/bin:$PWD/.cache/integration/venv/bin:$PATH CHRONIK_SET=group.initial.rebalance.delay.ms=0
trap 'kill -9 $(jobs -p) 2>/dev/null || true' EXIT
eventually() { local end=$((SECONDS + 80)); until "$@"; do ((SECONDS < end)) || return 1; sleep 0.2; done; }
prints() { local text; text=$("${@:2}") && grep -e "$1" <<<"$text"; }
healthy() { eventually chronik status --check; eventually prints ' 0 moving' chronik status; }
brokers() { [[ $(chronik cluster brokers | grep -c ' active ') == "$1" ]]; }

# "chronik serve" returns when the node is ready, and leaves it running.
chronik() {
  if [[ $1 != serve ]]; then command chronik "$@"; return; fi
  : >ready
  bin/chronik "$@" >ready 2>>nodes.log &
  pids[0]=$!
  eventually grep -q '^chronik ready' ready
}

# node N starts a member of a cluster on the default ports of 127.0.0.N.
node() {
  bin/chronik serve --node-id $1 --data-dir data$1 --kafka-listen 127.0.0.$1:9092 --peer-listen 127.0.0.$1:9093 \
    --gossip-listen 127.0.0.$1:7946 --http-listen 127.0.0.$1:6092 --bootstrap-expect 3 \
    --join 127.0.0.1:7946,127.0.0.2:7946,127.0.0.3:7946 >>nodes.log 2>&1 &
  pids[$1]=$!
}

# stop ends node N, or the last "chronik serve".
stop() { kill ${pids[${1:-0}]}; wait ${pids[${1:-0}]}; }
`

// TestGuides runs the commands of each guide in order, in a network of its own. Each line of a text block must be in the
// output of the commands above it.
func TestGuides(t *testing.T) {
	if isReference() {
		t.Skip("the guides are about chronik")
	}
	for page, g := range guides {
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			steps := g.steps(t, page)
			home := unpacked(t)
			home.tool(t, "configs", kafkaConfigs)
			home.tool(t, "features", "org.apache.kafka.tools.FeatureCommand")
			home.tool(t, "dump-log", kafkaDumpLog)
			ownNetwork(t)
			home.follow(t, steps)
		})
	}
}

func TestEveryGuideIsRun(t *testing.T) {
	pages, err := filepath.Glob(filepath.Join(repoRoot, "docs", "*", "*.md"))
	must(t, err)
	for _, path := range pages {
		folder := filepath.Base(filepath.Dir(path))
		if slices.Contains([]string{"reference", "internals", "runbooks"}, folder) {
			continue
		}
		page := folder + "/" + filepath.Base(path)
		_, here := guides[page]
		run := here || guidesOfOtherTests[page] != "" || slices.Contains(securityPages, page)
		if hasCommands := len(guideBlocks(t, page)) > 0; hasCommands != run {
			t.Errorf("%s has commands: %v; it is listed as run by a test: %v", page, hasCommands, run)
		}
	}
}

// guideBlocks returns the blocks of commands of a page, each with the text blocks that follow it.
func guideBlocks(t *testing.T, page string) (blocks []block) {
	text, err := os.ReadFile(filepath.Join(repoRoot, "docs", page))
	must(t, err)
	for _, found := range regexp.MustCompile("(?ms)^```(sh|console|python|text)\n(.*?)^```$").FindAllStringSubmatch(string(text), -1) {
		if found[1] != "text" {
			blocks = append(blocks, block{language: found[1], text: found[2]})
		} else if len(blocks) > 0 {
			blocks[len(blocks)-1].prints += found[2]
		}
	}
	return blocks
}

// steps returns the page's blocks as shell commands, with the guide's scripts around them.
func (g guide) steps(t *testing.T, page string) []block {
	blocks := guideBlocks(t, page)
	for _, words := range []map[string]string{g.before, g.outside} {
		for word := range words {
			if !slices.ContainsFunc(blocks, func(b block) bool { return strings.Contains(b.text, word) }) {
				t.Fatalf("no block of the page has %q", word)
			}
		}
	}
	steps := []block{{text: g.setup}}
	for _, b := range blocks {
		if service := valueFor(b, g.outside); service != "" {
			t.Logf("not run, because it needs %s:\n%s", service, b.text)
			continue
		}
		steps = append(steps, block{text: valueFor(b, g.before)})
		b.text = strings.NewReplacer(g.replace...).Replace(b.text)
		if b.language == "python" {
			b.text = "python <<'END'\n" + b.text + "END"
		}
		steps = append(steps, b)
	}
	return slices.DeleteFunc(append(steps, block{text: g.check}), func(b block) bool { return b.text == "" })
}

func valueFor(b block, byWord map[string]string) string {
	for word, value := range byWord {
		if strings.Contains(b.text, word) {
			return value
		}
	}
	return ""
}

// follow runs the steps in one shell, and checks what each has printed.
func (c checkout) follow(t *testing.T, steps []block) {
	script := fmt.Sprintf("CLIENTS=%q\n%s", filepath.Join(repoRoot, "integration", "clients", "python"), guideShell)
	for i, step := range steps {
		script += fmt.Sprintf("{\n%s\n} >step-%d 2>&1\n[[ $? == 0 ]]\n", step.text, i) // set -e ignores a failure before &&
	}
	must(t, os.WriteFile(filepath.Join(string(c), "guide.sh"), []byte(script), 0o600))
	c.enter(t, block{language: "sh", text: "bash -e guide.sh"})
	failed := t.Failed()
	for i, step := range steps {
		out, err := os.ReadFile(filepath.Join(string(c), fmt.Sprint("step-", i)))
		if err != nil {
			t.Fatalf("the shell ended before step %d: %v", i, err)
		}
		if failed {
			t.Logf("%s\nprinted\n%s", step.text, tail(string(out)))
		}
		for line := range strings.Lines(step.prints) {
			if !strings.Contains(anyTime.ReplaceAllString(string(out), "TIME"), anyTime.ReplaceAllString(strings.TrimSpace(line), "TIME")) {
				t.Errorf("want %q from\n%s\nIt printed\n%s", line, step.text, tail(string(out)))
			}
		}
	}
}
