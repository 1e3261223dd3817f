package notify

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// active matches what Slack or Mattermost would not show as text. By their documentation of incoming webhooks and of formatting, those are
// control sequences in angle brackets, entities, mentions, addresses, and Markdown's code and links.
var active = regexp.MustCompile("[<>`]" + `|&[\w#]|[@#~]\w|://|\w\.\pL|mailto:\w|\]\(|[\x00-\x09\x0b-\x1f\x{202e}]`)

func TestRecordsStayTextInAChat(t *testing.T) {
	pieces := rapid.SampledFrom([]string{
		"<!channel>", "<@U024BE7LH>", "@here", "@all", "#general", "~town-square", "<https://example.org|docs>", "https://example.org", "www.example.org",
		"[a](//example.org)", "mailto:a@example.org", "`", "```", "\n", "\r", "&lt;", "&", "@", ".", ":", "/", "x", "é", "\x1b[31m", "\u202e", "\xff",
		strings.Repeat("<", 3000),
	})
	text := rapid.Map(rapid.SliceOfN(pieces, 1, 8), func(parts []string) string { return "x" + strings.Join(parts, "") })
	rapid.Check(t, func(t *rapid.T) {
		m := &Message{Alert: Alert{Labels: Labels{}, Summary: text.Draw(t, "summary")}}
		var got body
		if err := json.Unmarshal(bodyOf(sender{console: "http://n1/console/"}, m, Evidence{Lines: rapid.SliceOfN(text, 3, 3).Draw(t, "lines")}), &got); err != nil {
			t.Fatal(err)
		}
		rows := strings.Split(got.Text, "\n")
		if len(rows) != 7 || rows[1] != "```" || rows[5] != "```" || rows[6] != "<http://n1/console/|Open in the console>" {
			t.Fatalf("the text is %q", got.Text)
		}
		for _, row := range []string{rows[0], rows[2], rows[3], rows[4]} {
			if found := active.FindString(row); found != "" {
				t.Errorf("%q in %q", found, row)
			}
		}
		const mattermost = 16_383 // Slack shows 40,000
		if n := utf8.RuneCountInString(got.Text); n > mattermost {
			t.Errorf("the text has %d characters", n)
		}
	})
}

// Receivers identify an alert by its summary, or by its name and instance. So each is constant for an alert, and differs between alerts.
func TestReceiversCanTellAlertsApart(t *testing.T) {
	owners := map[string]string{}
	for _, tenant := range []string{"", "acme"} {
		for _, labels := range []Labels{
			{"search": "a", SeverityLabel: "error"}, {"search": "b", SeverityLabel: "error"}, {"search": "a", "host": "x", SeverityLabel: "error"},
			{kindLabel: "full", SeverityLabel: "error"}, {kindLabel: "full", SeverityLabel: "warning"}, {kindLabel: "full", "node": "2", SeverityLabel: "error"},
		} {
			state, alert := State{Target: "t"}, fmt.Sprint(tenant, labels)
			for i, holds := range []bool{true, true, false} {
				c := Check{Labels: labels, Holds: holds, Summary: fmt.Sprint(labels, i)}
				state = state.after(Observation{Checks: []Check{c}}, epoch.Add(time.Duration(i)*time.Hour), time.Minute, false)
				var got body
				testutil.Must(t, json.Unmarshal(bodyOf(sender{tenant: tenant}, &state.Queue[0], Evidence{}), &got))
				state.Queue = nil
				for _, id := range []string{got.CommonAnnotations["summary"], got.CommonLabels["instance"]} {
					if owner, seen := owners[id]; seen != (i > 0) || seen && owner != alert {
						t.Errorf("message %d of %s has %q, which belongs to %q", i, alert, id, owner)
					}
					owners[id] = alert
				}
				if severity := got.CommonLabels[SeverityLabel]; severity != "critical" && severity != "warning" || got.CommonAnnotations["description"] != c.Summary {
					t.Errorf("the body is %+v", got)
				}
			}
		}
	}
}

func TestOrdinaryLineIsUnchanged(t *testing.T) {
	const line = `2027-01-01 12:00:01.500 ERROR {"status":502,"took":"1.5 s"} from 10.0.0.1: connection refused. Größe 東京`
	if got := inert(oneLine("\x1b[31m"+line+"\x1b[0m", maxLine)); got != line {
		t.Errorf("%q", got)
	}
}
