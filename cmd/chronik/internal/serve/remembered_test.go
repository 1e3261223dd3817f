package serve

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/config"
)

// protectiveValues has, for each protection, a value that protects more than the default, and one that protects less than
// that. The first is empty if the default is the safest.
var protectiveValues = map[string][2]string{
	"kafka-auth":       {"required", "optional"},
	"anonymous-search": {"", "true"},
	"kafka-tls":        {"required", "optional"},
	"http-tls":         {"required", "optional"},
	"tls-cert":         {"/a", "/b"},
	"tls-key":          {"/a", "/b"},
	"tls-client-ca":    {"/a", "/b"},
	"peer-tls-cert":    {"/a", "/b"},
	"peer-tls-key":     {"/a", "/b"},
	"peer-tls-ca":      {"/a", "/b"},
	"console":          {"off", "on"},
	"audit-log":        {"stderr", "/b"},
	"object-store":     {"s3://bucket/a", "/b"},
	"backup-store":     {"/a", "/b"},

	"chronik.security":                   {"enforcing", "open"},
	"super.users":                        {"", "User:a"},
	"allow.everyone.if.no.acl.found":     {"", "true"},
	"ssl.principal.mapping.rules":        {"RULE:^CN=(.*)$/$1/", "DEFAULT"},
	"sasl.oauthbearer.sub.claim.name":    {"email", "sub"},
	"sasl.oauthbearer.tenant.claim.name": {"org", "team"},
	"connections.max.reauth.ms":          {"60000", "0"},
	"http.ingest.enable":                 {"false", "true"},
	"log.retention.ms":                   {"-1", "1000"},
	"log.retention.bytes":                {"", "1000"},
	"log.message.timestamp.type":         {"LogAppendTime", "CreateTime"},
	"log.cleanup.policy":                 {"compact", "delete"},
	"log.cleaner.enable":                 {"false", "true"},
	"log.cleaner.delete.retention.ms":    {"864000000", "1"},
	"log.cleaner.min.compaction.lag.ms":  {"1000", "0"},
	"log.cleaner.max.compaction.lag.ms":  {"60000", "120000"},
	"offsets.retention.minutes":          {"100000", "1"},
	"transactional.id.expiration.ms":     {"2000000000", "1"},
	"producer.id.expiration.ms":          {"2000000000", "1"},
	"delete.topic.enable":                {"false", "true"},
	"unclean.recovery.strategy":          {"None", "Balanced"},
	"backup.retention.ms":                {"864000000", "1"},
	"backup.interval.ms":                 {"60000", "0"},
	"min.insync.replicas":                {"2", "1"},
}

// restart parses a start on a directory, and lets the node remember it. It returns the settings in effect.
func (s startup) restart(t *testing.T, dir string) (values map[string]string, log string) {
	t.Helper()
	s.args = append(s.args, "--data-dir="+dir)
	c, log, err := s.parse(t)
	must(t, err)
	must(t, c.resolved.remember(dir))
	return c.resolved.values(), log
}

func withArgs(args ...string) startup { return startup{args: args} }

func TestOnlyAnExplicitValueLowersAProtection(t *testing.T) {
	manual, err := os.ReadFile("../../../../docs/reference/configuration.md")
	must(t, err)
	_, section, _ := strings.Cut(string(manual), "## Settings that a node remembers")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, p := range config.Protections {
		if p.Name == config.HTTPAuth { // it follows from the others
			continue
		}
		values, listed := protectiveValues[p.Name]
		if !listed || !strings.Contains(section, "`"+p.Name+"`") {
			t.Fatalf("add %s to protectiveValues and to the manual", p.Name)
		}
		safe, lower := values[0], values[1]
		flag, prefix := p.Name, ""
		if _, isConfig := config.Broker.Lookup(p.Name); isConfig {
			flag, prefix = "set", p.Name+"="
		}
		for _, way := range ways {
			t.Run(p.Name+" by "+way.name, func(t *testing.T) {
				dir := t.TempDir()
				expect := func(what string, s startup, want string, warns bool) {
					t.Helper()
					values, log := s.restart(t, dir)
					if got, _ := p.In(values); got != want || strings.Contains(log, "--unset "+p.Name) != warns {
						t.Errorf("%s: %q, want %q; the log has %q", what, got, want, log)
					}
				}
				var protected, empty, lowered startup
				way.give(&protected, flag, prefix+safe)
				way.give(&lowered, flag, prefix+lower)
				if way.name == "variable" || !strings.HasSuffix(flag, "-store") { // otherwise an error
					way.give(&empty, flag, "")
				}
				if safe == "" {
					expect("lowered", lowered, lower, false)
					expect("omitted", startup{}, p.Default, false)
					return
				}
				expect("given", protected, safe, false)
				expect("omitted", startup{}, safe, true)
				expect("omitted again", startup{}, safe, true)
				expect("empty", empty, safe, true)
				expect("unset", withArgs("--unset", p.Name), p.Default, false)
				expect("omitted after --unset", startup{}, p.Default, false)
				expect("given again", protected, safe, false)
				expect("lowered", lowered, lower, false)
			})
		}
	}
}

func TestRememberedSettingsThatBelongTogether(t *testing.T) {
	const public = "--listener=PUBLIC=0.0.0.0:9094"
	tls := withArgs("--tls-cert=/c", "--tls-key=/k", "--tls-client-ca=/ca", "--kafka-tls=required")
	for _, c := range []struct {
		before, after startup
		want          string
	}{
		{withArgs("--set=log.retention.hours=365d"), startup{}, "log.retention.ms=31536000000"},
		{withArgs("--set=log.retention.ms=-1"), withArgs("--set=log.retention.hours=1"), "log.retention.hours=1"},
		{withArgs("--set=log.retention.ms=-1"), withArgs("--unset=log.retention.hours"), "log.retention.ms=604800000"},
		{withArgs("--set=log.cleanup.policy="), startup{}, "log.cleanup.policy="},
		{withArgs("--set=log.cleanup.policy=compact,delete"), startup{}, ""},
		{tls, withArgs("--kafka-tls=off"), "kafka-tls=off"},
		{tls, withArgs("--unset=tls-cert"), ""},
		{withArgs("--tls-cert=/c", "--kafka-tls=off"), withArgs("--kafka-tls=off"), "kafka-tls=off tls-cert=/c"},
		{withArgs("--tls-cert=/c", "--http-tls=required"), withArgs("--kafka-tls=off"), "http-tls=required kafka-tls=off tls-cert=/c"},
		{withArgs("--peer-tls-cert=/c", "--peer-tls-key=/k", "--peer-tls-ca=/ca"), withArgs("--unset=peer-tls-cert"), ""},
		{withArgs(public + " tls=required tenant=a cert=c"), withArgs(public), "listener.PUBLIC=PUBLIC=0.0.0.0:9094 tls=required tenant=a"},
		{withArgs(public + " tls=required"), withArgs(public + " tls=off"), "listener.PUBLIC=PUBLIC=0.0.0.0:9094 tls=off"},
		{withArgs(public), startup{}, "listener.PUBLIC=PUBLIC=0.0.0.0:9094"}, // it protects the HTTP port
		{withArgs(public), withArgs("--unset=listener.PUBLIC"), ""},
		{withArgs("--listener=A=[::1]:1 auth=required"), withArgs("--listener=A=[::1]:1", "--unset=listener.A"), "listener.A=A=[::1]:1 auth=optional"},
		{withArgs(public, "--kafka-auth=required"), withArgs("--kafka-auth=required"), "kafka-auth=required"},
	} {
		dir := t.TempDir()
		c.before.restart(t, dir)
		values, _ := c.after.restart(t, dir)
		var got []string
		for name, value := range values {
			if name != "data-dir" && !strings.HasPrefix(name, "unset.") {
				got = append(got, name+"="+value)
			}
		}
		slices.Sort(got)
		if strings.Join(got, " ") != c.want {
			t.Errorf("%q, then %q: %q, want %q", c.before.args, c.after.args, got, c.want)
		}
	}
}

func TestCorruptMemoryStopsTheStart(t *testing.T) {
	dir := t.TempDir()
	withArgs("--kafka-auth=required").restart(t, dir)
	path := filepath.Join(dir, rememberedFile)
	good, err := os.ReadFile(path)
	must(t, err)
	for i := range good {
		flipped := slices.Clone(good)
		flipped[i] ^= 1
		for _, bad := range [][]byte{flipped, good[:i]} {
			must(t, os.WriteFile(path, bad, 0o600))
			if _, err := readRemembered(dir); err == nil || !strings.Contains(err.Error(), "What to do") {
				t.Fatalf("%q: %v", bad, err)
			}
		}
	}
}
