package client

import (
	"io"
	"strings"
	"testing"
)

func TestPromptsLeaveTheRestOfTheInput(t *testing.T) {
	a := &App{Ctx: t.Context(), Stdin: strings.NewReader("first\nsecond\nrecord\n"), Stderr: io.Discard}
	first, _ := a.ReadPassword("-", "")
	second, _ := a.ReadPassword("-", "")
	if rest, err := io.ReadAll(a.Input()); first != "first" || second != "second" || string(rest) != "record\n" || err != nil {
		t.Errorf("%q, %q and %q, %v", string(first), string(second), rest, err)
	}
}

func TestPasswordInInvalidUTF16IsRejected(t *testing.T) {
	for name, broken := range map[string]string{"half a unit": "\xff\xfea", "half a pair": "\xff\xfe\x3d\xd8", "a pair of two first halves": "\xff\xfe\x3d\xd8\x3d\xd8"} {
		a := &App{Ctx: t.Context(), Stdin: strings.NewReader(broken), Stderr: io.Discard}
		if got, err := a.ReadPassword("-", ""); err == nil || !strings.Contains(err.Error(), "save it as UTF-8") {
			t.Errorf("a password with %s: %q, %v", name, string(got), err)
		}
	}
}
