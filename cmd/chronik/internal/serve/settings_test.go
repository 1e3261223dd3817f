package serve

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

var must = testutil.Must

func newParser(c *Command) *kong.Kong {
	return kong.Must(&struct{}{}, append(cmdline.Options(), Defaults(), kong.DynamicCommand("serve", "", "", c))...)
}

func allFlags() []*kong.Flag { return newParser(new(Command)).Model.Children[0].Flags }

// startup is the settings of one `chronik serve`.
type startup struct {
	files     []string // the text of each config file
	variables map[string]string
	args      []string
}

// ways are the sources of a setting, each of which overrides the ones before it.
var ways = []struct {
	name string
	give func(s *startup, flag, text string)
}{
	{"first file", inFile},
	{"second file", inFile},
	{"variable", func(s *startup, flag, text string) {
		if s.variables == nil {
			s.variables = map[string]string{}
		}
		s.variables["CHRONIK_"+strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))] = text
	}},
	{"flag", func(s *startup, flag, text string) { s.args = append(s.args, "--"+flag+"="+text) }},
	{"repeated flag", func(s *startup, flag, text string) { s.args = append(s.args, "--"+flag+"="+text) }},
}

func inFile(s *startup, flag, text string) {
	s.files = append(s.files, fmt.Sprintf("%s: %q\n", flag, text))
}

// parse returns the settings in effect, and what the node logs about them.
func (s startup) parse(t *testing.T) (_ *Command, log string, err error) {
	t.Helper()
	args := []string{"serve"}
	for _, text := range s.files {
		file := filepath.Join(t.TempDir(), "chronik.yaml")
		must(t, os.WriteFile(file, []byte(text), 0o600))
		args = append(args, "--config", file)
	}
	var c Command
	_, err = c.Parse(newParser(&c), append(args, s.args...), func(name string) (string, bool) {
		value, set := s.variables[name]
		return value, set
	})
	if err != nil {
		return nil, "", err
	}
	var logged bytes.Buffer
	c.resolved.log(slog.New(slog.NewTextHandler(&logged, nil)))
	return &c, logged.String(), nil
}

// valueOf returns the value of a flag as text.
func valueOf(c *Command, flag string) string {
	for field, value := range reflect.ValueOf(c).Elem().Fields() {
		if field.IsExported() && strings.EqualFold(field.Name, strings.ReplaceAll(flag, "-", "")) {
			return strings.ToLower(fmt.Sprint(value.Interface()))
		}
	}
	panic("no field for --" + flag)
}

// samples returns two values of a flag, each as it is given and as valueOf contains it.
func samples(t *testing.T, flag *kong.Flag) (given, shown [2]string) {
	switch flag.Target.Interface().(type) {
	case bool:
		given = [2]string{"true", "false"}
	case int, int32:
		given = [2]string{"3", "5"}
	case time.Duration:
		given = [2]string{"41s", "42s"}
	case slog.Level:
		given = [2]string{"debug", "error"}
	case map[string]string:
		return [2]string{"log.retention.hours=8760", "num.partitions=3"}, [2]string{"log.retention.hours:8760", "num.partitions:3"}
	case []string:
		given = [2]string{"listener.a", "listener.b"}
	case string:
		given = [2]string{"first", "second"}
		if enum := flag.EnumSlice(); flag.Enum != "" {
			given = [2]string{enum[len(enum)-1], enum[0]}
		}
	default:
		t.Fatalf("--%s has a type without samples", flag.Name)
	}
	return given, given
}

// TestEveryFlagFromEveryPairOfSources is generated from the flags of serve, so it covers a new one too.
func TestEveryFlagFromEveryPairOfSources(t *testing.T) {
	for _, flag := range allFlags() {
		if flag.Name == "config" {
			continue
		}
		t.Run(flag.Name, func(t *testing.T) {
			given, shown := samples(t, flag)
			for i, low := range ways {
				var alone startup
				low.give(&alone, flag.Name, given[0])
				if c, _, err := alone.parse(t); err != nil || !strings.Contains(valueOf(c, flag.Name), shown[0]) {
					t.Fatalf("%s alone: %+v, %v", low.name, c, err)
				}
				for _, high := range ways[i+1:] {
					var both, empty, other startup
					for _, s := range []*startup{&both, &empty, &other} {
						low.give(s, flag.Name, given[0])
					}
					high.give(&both, flag.Name, given[1])
					high.give(&empty, flag.Name, "")
					high.give(&other, "set", "metrics.max.groups=7")

					c, log, err := both.parse(t)
					must(t, err)
					got := valueOf(c, flag.Name)
					if !strings.Contains(got, shown[1]) || strings.Contains(got, shown[0]) != flag.IsCumulative() {
						t.Errorf("%s, then %s: %s", low.name, high.name, got)
					}
					if logged := strings.Contains(log, "overrides another\" name="+flag.Name); logged == flag.IsCumulative() {
						t.Errorf("%s, then %s: the log has %q", low.name, high.name, log)
					}
					for what, s := range map[string]startup{"an empty value": empty, "another setting": other} {
						if c, _, err := s.parse(t); err != nil || !strings.Contains(valueOf(c, flag.Name), shown[0]) {
							t.Errorf("%s, then %s by %s: %+v, %v", low.name, what, high.name, c, err)
						}
					}
				}
			}
		})
	}
}

func TestSettingsMergeByKey(t *testing.T) {
	named := filepath.Join(t.TempDir(), "named.yaml")
	must(t, os.WriteFile(named, []byte("rack: a\nnode-id: 4\nset: {delete.topic.enable: false}\n"), 0o600))
	c, log, err := startup{
		files: []string{"rack: b\ngossip-key: c2VjcmV0MQ==\nlistener: [A=127.0.0.1:1, B=127.0.0.1:2]\nset:\n  log.retention.ms: 1000\n" +
			"  super.users: User:a;User:CN=b\n  schema.registry.basic.auth.user.info: u:secret1\n  schema.registry.url: http://u:secret1@one\n"},
		variables: map[string]string{"CHRONIK_CONFIG": named, "CHRONIK_GOSSIP_KEY": "c2VjcmV0Mg==", "CHRONIK_SET": "schema.registry.url=http://u:secret2@two"},
		args: []string{
			"--listener", "B=127.0.0.1:3", "--set", "log.retention.hours=8760", "--set", "schema.registry.basic.auth.user.info=u:secret2",
			"--container", "--http-listen", "127.0.0.1:4",
		},
	}.parse(t)
	must(t, err)
	_, hasMillis := c.Set["log.retention.ms"]
	if c.Rack != "b" || c.NodeID != 4 || c.Set["delete.topic.enable"] != "false" || c.Set["super.users"] != "User:a;User:CN=b" ||
		hasMillis || c.Set["log.retention.hours"] != "8760" || !slices.Equal(c.Listener, []string{"A=127.0.0.1:1", "B=127.0.0.1:3"}) ||
		c.KafkaListen != "0.0.0.0:9092" || c.HTTPListen != "127.0.0.1:4" {
		t.Errorf("merged into %+v", c)
	}
	if strings.Count(log, "overrides another") != 6 || strings.Contains(log, "secret") || strings.Contains(log, "c2Vj") {
		t.Errorf("the log has\n%s", log)
	}
}

// TestShippedFilesKeepAConfigFile gives a config file to the command lines and variables that we ship.
func TestShippedFilesKeepAConfigFile(t *testing.T) {
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join("../../../..", name))
		must(t, err)
		return string(text)
	}
	for name, want := range map[string]string{
		"deploy/compose/docker-compose.yml":       "default.replication.factor:3",
		"deploy/kubernetes/base/statefulset.yaml": "default.replication.factor:3",
		"Dockerfile":                  "0.0.0.0:6092",
		"deploy/systemd/chronik.yaml": "/var/lib/chronik",
	} {
		text := read(name)
		s := startup{files: []string{"kafka-auth: required\nset: {log.retention.hours: 8760}\n"}, variables: map[string]string{}}
		for _, m := range regexp.MustCompile(`(?m)(CHRONIK_\w+)(?::|, value:) "?([^"}\n]+)`).FindAllStringSubmatch(text, -1) {
			s.variables[m[1]] = m[2]
		}
		for _, m := range regexp.MustCompile(`(?m)^ +- (--\S+)`).FindAllStringSubmatch(text, -1) {
			s.args = append(s.args, m[1])
		}
		if _, command, found := strings.Cut(text, "\nCMD "); found {
			must(t, json.Unmarshal([]byte(command), &s.args))
			s.args = s.args[1:]
		}
		if strings.Contains(name, "systemd") {
			s.files = append(s.files, text)
		}
		c, _, err := s.parse(t)
		must(t, err)
		if c.KafkaAuth != "required" || c.Set["log.retention.hours"] != "8760" || !strings.Contains(fmt.Sprint(*c), want) {
			t.Errorf("%s: %+v", name, c)
		}
	}
}

func TestMalformedSettingsAreErrors(t *testing.T) {
	for says, s := range map[string]startup{
		"CHRONIK_DATA_DIR: --data-dir is empty":         {variables: map[string]string{"CHRONIK_DATA_DIR": ""}},
		"CHRONIK_CONFIG: --config is empty":             {variables: map[string]string{"CHRONIK_CONFIG": ""}},
		"--node-id is empty":                            {args: []string{"--node-id", ""}},
		"--restore is empty":                            {args: []string{"--restore="}},
		"--object-store is empty":                       {files: []string{`object-store: ""`}},
		"--rack has no value: --kafka-auth follows":     {args: []string{"--rack", "--kafka-auth=required"}},
		"CHRONIK_NODE_ID: --node-id":                    {variables: map[string]string{"CHRONIK_NODE_ID": "one"}, args: []string{"--node-id=1"}},
		"log.cleanup.policy is empty, and another":      {files: []string{"set: {log.cleanup.policy: compact}"}, args: []string{"--set=log.cleanup.policy="}},
		"expected KEY=VALUE":                            {args: []string{"--set", "schema.registry.basic.auth.user.info: u:secret"}},
		"put the value in quotes":                       {files: []string{"gossip-key: *secret"}},
		"--unset rack: the node remembers no setting":   {args: []string{"--unset=rack"}},
		"after schema.registry.basic.auth.user.info; w": {variables: map[string]string{"CHRONIK_SET": "schema.registry.basic.auth.user.info=u:a;secret"}},
	} {
		if _, _, err := s.parse(t); err == nil || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%v, want %q", err, says)
		}
	}
}
