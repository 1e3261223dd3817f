package notify

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"
)

// active matches what Slack or Mattermost would not show as text. By their documentation of incoming webhooks and of formatting, those are
// control sequences in angle brackets, other entities than three, mentions, addresses, and Markdown's code and links.
var active = regexp.MustCompile("[<>`]" + `|&(?:[^alg]|$)|[@#~]\w|://|\w\.\pL|mailto:\w|\]\(|[\x00-\x09\x0b-\x1f\x{202e}]`)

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

func TestOrdinaryLineIsUnchanged(t *testing.T) {
	const line = `2027-01-01 12:00:01.500 ERROR {"status":502,"took":"1.5 s"} from 10.0.0.1: connection refused. Größe 東京`
	if got := inert(oneLine("\x1b[31m"+line+"\x1b[0m", maxLine)); got != line {
		t.Errorf("%q", got)
	}
}
