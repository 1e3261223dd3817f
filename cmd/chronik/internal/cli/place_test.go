package cli

import (
	"strings"
	"testing"
	"time"
)

// TestTimesAsPeopleWriteThem reads them in a zone with summer time: the clocks went back on 25 October.
func TestTimesAsPeopleWriteThem(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 10, 26, 15, 30, 0, 0, berlin)
	for text, want := range map[string]string{
		"now":                       "2026-10-26T15:30:00+01:00",
		" Today ":                   "2026-10-26T00:00:00+01:00",
		"yesterday":                 "2026-10-25T00:00:00+02:00",
		"-1h":                       "2026-10-26T14:30:00+01:00",
		"-1.5h":                     "2026-10-26T14:00:00+01:00",
		"-2d":                       "2026-10-24T15:30:00+02:00",
		"-1w":                       "2026-10-19T15:30:00+02:00",
		"-1d12h":                    "2026-10-25T03:30:00+01:00",
		"2026-10-20":                "2026-10-20T00:00:00+02:00",
		"2026-10":                   "2026-10-01T00:00:00+02:00",
		"2026-10-20 12:00":          "2026-10-20T12:00:00+02:00",
		"2026-10-20t12:00:30.5":     "2026-10-20T12:00:30.5+02:00",
		"12:00":                     "2026-10-26T12:00:00+01:00",
		"2026-10-20 12:00 UTC":      "2026-10-20T12:00:00Z",
		"2026-10-20T12:00:00Z":      "2026-10-20T12:00:00Z",
		"2026-10-20T12:00:00+05:30": "2026-10-20T12:00:00+05:30",
		"2026-10-20 12:00 -0700":    "2026-10-20T12:00:00-07:00",
	} {
		span, err := readTime(text, now)
		if got := span.begin.Format(time.RFC3339Nano); err != nil || got != want {
			t.Errorf("%q is read as %s, %v, want %s", text, got, err, want)
		}
		if place, err := readPlace(text, now); err != nil || !place.at.Equal(span.begin) || place.offset >= 0 {
			t.Errorf("%q as a place: %+v, %v", text, place, err)
		}
		if exact := strings.ContainsAny(want, "Z") || strings.Contains(text, "30") && strings.Contains(text, "+") || strings.Contains(text, "-0700"); (span.note(span.begin) == "") != exact {
			t.Errorf("%q: the note is %q", text, span.note(span.begin))
		}
	}
	for _, text := range []string{"", "soon", "20.10.2026", "10/20/2026", "2026-02-30", "1h", "-5", "-1M", "--1h", "2026-10-20 12:00 CST", "+5"} {
		if place, err := readPlace(text, now); err == nil {
			t.Errorf("%q is read as %+v", text, place)
		}
	}
}

func TestNumbersAreOffsets(t *testing.T) {
	now := time.Date(2026, 12, 21, 0, 0, 0, 0, time.UTC)
	for text, likely := range map[string]string{
		"0": "", "42": "", "123456": "", "99999999": "", "20261220": "2026-12-20", "20261220153000": "2026-12-20T15:30:00Z",
		"1797770123": "2026-12-20T12:35:23Z", "1797770123896": "2026-12-20T12:35:23.896Z", "1797770123896000": "2026-12-20T12:35:23.896Z",
	} {
		place, err := readPlace(text, now)
		if err != nil || place.offset < 0 || !strings.HasSuffix(place.note, likely) || (place.note == "") != (likely == "") {
			t.Errorf("%s: %+v, %v, want an offset that looks like %q", text, place, err, likely)
		}
		if likely == "" {
			continue
		}
		if _, err := readTime(likely, now); err != nil {
			t.Errorf("the advice for %s cannot be followed: %v", text, err)
		}
		if _, err := readTime(text, now); err == nil || !strings.Contains(err.Error(), likely) {
			t.Errorf("%s where only a time can be: %v", text, err)
		}
	}
}

// TestOffsetsBeyondTheEnd checks that a number which looks like a time neither moves a group nor silently reads nothing.
func TestOffsetsBeyondTheEnd(t *testing.T) {
	_, flags := node(t)
	with := func(args ...string) []string { return append(args, flags...) }
	ok(t, "", with("topic", "create", "t", "--partitions", "2")...)
	ok(t, "a\nb\nc\n", with("produce", "t", "--partition", "1")...)
	for _, args := range [][]string{{"group", "reset", "g", "--topic", "t", "--to"}, {"consume", "t", "--from"}} {
		for value, advice := range map[string]string{"4": "beyond the end of t, which is 3", "20261220": "2026-12-20", "1797770123896": "2026-12-20T12:35:23.896Z"} {
			if r := command(t, "", with(append(args, value)...)...); r.code != 1 || r.stdout != "" || !strings.Contains(r.stderr, advice) {
				t.Errorf("%v %s: %+v, want %q", args, value, r, advice)
			}
		}
	}
	if r := command(t, "", with("consume", "t", "--partition", "2")...); r.code != 1 || !strings.Contains(r.stderr, "only 0 to 1") {
		t.Errorf("a partition that is not there: %+v", r)
	}
	if got := ok(t, "", with("consume", "t", "--from", "2")...); got != "c\n" {
		t.Errorf("from offset 2 on: %q", got)
	}
	if r := command(t, "", with("consume", "t", "--from", "yesterday")...); r.stdout != "a\nb\nc\n" || !strings.Contains(r.stderr, "--from: read as 20") {
		t.Errorf("from yesterday on: %+v", r)
	}
	if got := ok(t, "", with("group", "reset", "g", "--topic", "t", "--to", "2", "--json")...); !strings.Contains(got, `"offset": 2`) || !strings.Contains(got, `"offset": 0`) {
		t.Errorf("reset to 2, which one partition has not: %s", got)
	}
}
