package cli

import (
	"strings"
	"testing"
)

func TestManPage(t *testing.T) {
	page := ok(t, "", "man")
	for text, want := range map[string]bool{
		".SS \\&chronik cluster may\\-stop\n": true, ".SS \\&chronik topic create\n": true, `\-\-stop\-wait=DURATION`: true, "$CHRONIK_STOP_WAIT": true,
		"Default: ./data": true, "chronik watch": false, "${": false, "\n\n": false,
	} {
		if strings.Contains(page, text) != want {
			t.Errorf("%q is in the page: %v, want %v", text, !want, want)
		}
	}
	if got, want := roff(".a\n'\\t'"), `\&.a \(aq\et\(aq`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
