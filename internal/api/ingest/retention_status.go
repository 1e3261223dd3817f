package ingest

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/finding"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/raftmeta"
)

// maxCommands bounds the commands in a finding of InspectRetention.
const maxCommands = 100

// InspectRetention adds the topics whose retention is not the one that was accepted for them, with the commands that correct
// that. Templates apply only to new topics, so a topic is also compared with what they would give it today.
func InspectRetention(report finding.Report, img *raftmeta.Image, defaults config.Layers) {
	templates := map[string]map[string]*template{} // by tenant
	commands := map[finding.Kind][]string{}
	for t := range img.AllTopics() {
		c := retentionCheck{img: img, defaults: defaults, topic: t}
		if config.Searchable(t.Config) && !config.IsMirror(t.Config) {
			if templates[t.Tenant] == nil {
				templates[t.Tenant] = loadTemplates(img, t.Tenant)
			}
			c.policy, c.age = lifecycleOf(applicable(img, t.Tenant, templates[t.Tenant], cmp.Or(t.Config[config.SearchIndexName], t.Name)))
		}
		kind, command := c.run()
		if kind == "" {
			continue
		}
		report.Add(kind, t.Tenant, t.Name, "")
		if len(commands[kind]) < maxCommands {
			commands[kind] = append(commands[kind], "`"+command+"`")
		}
	}
	for kind, list := range commands {
		report.Explain(kind, fmt.Sprintf(remedies[kind], strings.Join(list, ", ")))
	}
}

var remedies = map[finding.Kind]string{
	finding.ShortRetention: "to keep them, run %s",
	finding.LongRetention:  "to delete them, run %s. To keep them, set the topic's retention.ms together with lifecycle.policy=_none",
	finding.MissingPolicy:  "store it with %s",
}

// retentionCheck compares the retention of one topic with its policy and templates.
type retentionCheck struct {
	img      *raftmeta.Image
	defaults config.Layers
	topic    *raftmeta.Topic

	// What the templates would give the topic today.
	policy string
	age    time.Duration
}

// run returns the topic's problem and the command that corrects it. kind is empty if there is none.
func (c retentionCheck) run() (kind finding.Kind, command string) {
	own, followed := c.topic.Config[retentionKey], c.topic.Config[config.LifecyclePolicy]
	optedOut := followed == config.NoPolicy && own != ""
	if followed == config.NoPolicy {
		followed = ""
	}
	limit := c.policyNamed(followed).Retention("")
	effective := config.ResolveTopic(c.topic.Config, c.defaults).Topic()
	switch {
	case !effective.CleanupDelete && limit != "":
		return finding.LongRetention, c.alter(followed, limit) + " --set cleanup.policy=compact,delete"
	case !effective.CleanupDelete:
		return "", ""
	case c.keepsMore(limit):
		return finding.LongRetention, c.alter(followed, limit)
	}

	name, unlimited := cmp.Or(followed, c.policy), forever
	if hasDefaultRetention(c.defaults) {
		unlimited = ""
	}
	if policy := c.policyNamed(name); policy != nil {
		if want := policy.Retention(cmp.Or(own, unlimited)); admin.KeepsLess(c.topic.Config, map[string]string{retentionKey: want}, c.defaults) {
			return finding.ShortRetention, c.alter(name, want)
		}
	}

	if optedOut || own != "" && own != forever { // a limit of its own overrides the templates
		return "", ""
	}
	switch limit := c.policyNamed(c.policy).Retention(""); {
	case c.keepsMore(limit):
		return finding.LongRetention, c.alter(c.policy, limit)
	case limit == "" && c.age > 0 && c.keepsMore(milliseconds(c.age)):
		return finding.LongRetention, c.alter("", milliseconds(c.age))
	case followed != "" && c.policyNamed(followed) == nil && !isStreamPolicy(followed):
		return finding.MissingPolicy, "PUT /_ilm/policy/" + followed
	}
	return "", ""
}

func (c retentionCheck) policyNamed(name string) admin.Policy {
	return admin.PolicyOf(c.img, c.topic.Tenant, name)
}

// keepsMore reports whether the topic keeps records beyond a retention.ms. An empty one is no limit.
func (c retentionCheck) keepsMore(limit string) bool {
	return limit != "" && admin.KeepsLess(map[string]string{retentionKey: limit}, c.topic.Config, c.defaults)
}

// shellSafe matches the names that a command line can show without quotes.
var shellSafe = regexp.MustCompile(`^[\w.@+-]+$`)

func (c retentionCheck) alter(policy, retention string) string {
	command := fmt.Sprintf("chronik topic alter %s --set %s=%s", c.topic.Name, retentionKey, retention)
	if shellSafe.MatchString(policy) {
		command += fmt.Sprintf(" --set %s=%s", config.LifecyclePolicy, policy)
	}
	if c.topic.Tenant != "" {
		command += " --tenant " + c.topic.Tenant
	}
	return command
}
