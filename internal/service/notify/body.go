package notify

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/prometheus/common/model"
)

// The labels that every alert has.
const (
	NameLabel     = "alertname"
	SeverityLabel = "severity"
)

// The limits of a message, in characters. With them its text stays far below the 40,000 that Slack shows.
const (
	maxLine    = 500
	maxSummary = 1500
)

// body is version 4 of Alertmanager's webhook format, and the text that Slack and Mattermost show. Each message has one alert, in a
// group of its own. A receiver that opens an incident for each group then closes the right one.
type body struct {
	Receiver          string      `json:"receiver"`
	Status            string      `json:"status"`
	Alerts            []bodyAlert `json:"alerts"`
	GroupLabels       Labels      `json:"groupLabels"`
	CommonLabels      Labels      `json:"commonLabels"`
	CommonAnnotations Labels      `json:"commonAnnotations"`
	ExternalURL       string      `json:"externalURL"`
	Version           string      `json:"version"`
	GroupKey          string      `json:"groupKey"`
	TruncatedAlerts   int         `json:"truncatedAlerts"`
	Text              string      `json:"text"`
}

type bodyAlert struct {
	Status       string    `json:"status"`
	Labels       Labels    `json:"labels"`
	Annotations  Labels    `json:"annotations"`
	StartsAt     time.Time `json:"startsAt"`
	EndsAt       time.Time `json:"endsAt"`
	GeneratorURL string    `json:"generatorURL"`
	Fingerprint  string    `json:"fingerprint"`
}

// sender is where a message comes from.
type sender struct {
	cluster, tenant string
	console         string // its URL, ending in /console/; or ""
}

// consoleOf returns the URL of the console at the first of some addresses that is given.
func consoleOf(addresses ...string) string {
	address := cmp.Or(addresses...)
	if address == "" {
		return ""
	}
	return strings.TrimSuffix(strings.TrimRight(address, "/"), "/console") + "/console/"
}

func bodyOf(from sender, m *Message, evidence Evidence) []byte {
	a := bodyAlert{Status: "firing", Labels: maps.Clone(m.Labels), Annotations: annotationsOf(m, evidence), StartsAt: m.Since}
	if m.Resolved {
		a.Status = "resolved"
		a.EndsAt = m.Sent
	}
	a.Labels[SeverityLabel] = cmp.Or(severities[m.Labels[SeverityLabel]], m.Labels[SeverityLabel])
	a.Labels["instance"] = instanceOf(from, m.Labels)
	a.Labels["cluster_id"] = from.cluster
	if from.tenant != "" {
		a.Labels["tenant"] = from.tenant
		a.Annotations["summary"] += " (tenant " + from.tenant + ")"
	}
	if from.console != "" {
		a.GeneratorURL = from.console + evidence.Path
	}
	if runbook := m.Labels[runbookLabel]; runbook != "" && m.Labels[kindLabel] != "" && from.console != "" {
		a.Annotations["runbook_url"] = from.console + "cluster?runbook=" + runbook
	}
	set := model.LabelSet{}
	for name, value := range a.Labels {
		set[model.LabelName(name)] = model.LabelValue(value)
	}
	a.Fingerprint = set.Fingerprint().String()
	text, _ := json.Marshal(body{ // it has nothing that can fail
		Receiver: m.Target, Status: a.Status, Alerts: []bodyAlert{a}, GroupLabels: a.Labels, CommonLabels: a.Labels, CommonAnnotations: a.Annotations,
		ExternalURL: from.console, Version: "4", GroupKey: "{}:" + set.String(), Text: textOf(m, &a, notesOf(m, evidence)),
	})
	return text
}

// severities has the names that receivers know, where ours differ.
var severities = map[string]string{"error": "critical", "none": "informational"}

// instanceOf returns what tells an alert from all others of its name. Alerta, for one, reads no other label for that.
func instanceOf(from sender, labels Labels) string {
	parts := []string{from.tenant, labels["search"], labels[kindLabel]}
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		if name == SeverityLabel && labels[kindLabel] != "" || !slices.Contains([]string{NameLabel, SeverityLabel, "search", kindLabel, runbookLabel}, name) {
			parts = append(parts, labels[name])
		}
	}
	parts = slices.DeleteFunc(append(parts, from.cluster), func(part string) bool { return part == "" })
	return strings.Join(parts, "/")
}

func notesOf(m *Message, evidence Evidence) string {
	notes := oneLine(evidence.Note, maxLine)
	if m.Dropped > 0 {
		notes += fmt.Sprintf(" %d earlier messages were dropped, because the target was unavailable for too long.", m.Dropped)
	}
	return strings.TrimSpace(notes)
}

func annotationsOf(m *Message, evidence Evidence) Labels {
	all := Labels{
		"summary":     oneLine(cmp.Or(m.Title, m.Summary), maxSummary),
		"description": strings.TrimSpace(oneLine(m.Summary, maxSummary) + " " + notesOf(m, evidence)),
	}
	var lines []string
	for _, line := range evidence.Lines {
		lines = append(lines, oneLine(line, maxLine))
	}
	if lines != nil {
		all["lines"] = strings.Join(lines, "\n")
	}
	if m.Count != nil {
		all["count"] = strconv.FormatInt(*m.Count, 10)
	}
	return all
}

// textOf uses only the markup that Slack and Mattermost share.
func textOf(m *Message, a *bodyAlert, notes string) string {
	title := strings.ToUpper(a.Status)
	switch {
	case m.Labels[SeverityLabel] == "none":
		title = m.Labels[NameLabel]
	case m.Repeated:
		title = "STILL FIRING"
	}
	if tenant := a.Labels["tenant"]; tenant != "" {
		title += ", tenant " + tenant
	}
	parts := []string{"[" + title + "] " + inert(oneLine(m.Summary, maxSummary))}
	if m.Repeated || m.Resolved {
		parts = append(parts, "It began at "+Minute(m.Since)+".")
	}
	if lines := a.Annotations["lines"]; lines != "" {
		parts = append(parts, "```", inert(lines), "```")
	}
	if notes != "" {
		parts = append(parts, inert(notes))
	}
	for _, link := range [][2]string{{a.GeneratorURL, "Open in the console"}, {a.Annotations["runbook_url"], "Runbook"}} {
		if link[0] != "" {
			parts = append(parts, "<"+link[0]+"|"+link[1]+">")
		}
	}
	return strings.Join(parts, "\n")
}

// Minute returns a time as messages show it.
func Minute(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }

var colorCode = regexp.MustCompile("\x1b\\[[0-9;]*m")

// oneLine removes what would move or hide text, and cuts it after most characters.
func oneLine(text string, most int) string {
	text = colorCode.ReplaceAllString(text[:min(len(text), 16*most)], "")
	runes := []rune(strings.Map(func(r rune) rune {
		switch {
		case unicode.IsControl(r), unicode.In(r, unicode.Zl, unicode.Zp):
			return ' '
		case unicode.Is(unicode.Bidi_Control, r):
			return -1
		}
		return r
	}, text))
	if len(runes) > most {
		return string(runes[:most]) + "…"
	}
	return string(runes)
}

// inert returns text that a chat service shows without a mention or a link, and that cannot end a code block.
//
// Slack's own syntax is in angle brackets. They become look-alikes, because Mattermost shows an entity in a code block undecoded.
// Both services also find addresses and names in plain text, Slack even
// in a code block, and no setting of a message turns that off in both. So a zero-width space breaks what would make one.
func inert(text string) string {
	for _, sign := range linking {
		text = sign.ReplaceAllString(text, "$1\u200b$2")
	}
	return escapes.Replace(text)
}

var (
	linking = []*regexp.Regexp{
		regexp.MustCompile(`([@#~])([\pL\pN_])`),          // a user or a channel
		regexp.MustCompile(`([.。．｡])(\pL)`),               // a domain
		regexp.MustCompile(`(:)(/)`),                      // a URL
		regexp.MustCompile(`(?i)(mailto|\btel|\bsms)(:)`), // one without slashes
		regexp.MustCompile(`(\])([(\[:])`),                // a link of Markdown
		regexp.MustCompile(`(&)([\w#])`),                  // an entity
	}
	escapes = strings.NewReplacer("<", "‹", ">", "›", "`", "'")
)
