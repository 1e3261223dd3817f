package client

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
		span, err := ReadTime(text, now)
		if got := span.Begin.Format(time.RFC3339Nano); err != nil || got != want {
			t.Errorf("%q is read as %s, %v, want %s", text, got, err, want)
		}
		if place, err := ReadPlace(text, now); err != nil || !place.At.Equal(span.Begin) || place.Offset >= 0 {
			t.Errorf("%q as a place: %+v, %v", text, place, err)
		}
		if exact := strings.ContainsAny(want, "Z") || strings.Contains(text, "30") && strings.Contains(text, "+") || strings.Contains(text, "-0700"); (span.Note(span.Begin) == "") != exact {
			t.Errorf("%q: the note is %q", text, span.Note(span.Begin))
		}
	}
	for _, text := range []string{"", "soon", "20.10.2026", "10/20/2026", "2026-02-30", "1h", "-5", "-1M", "--1h", "2026-10-20 12:00 CST", "+5"} {
		if place, err := ReadPlace(text, now); err == nil {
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
		place, err := ReadPlace(text, now)
		if err != nil || place.Offset < 0 || !strings.HasSuffix(place.Note, likely) || (place.Note == "") != (likely == "") {
			t.Errorf("%s: %+v, %v, want an offset that looks like %q", text, place, err, likely)
		}
		if likely == "" {
			continue
		}
		if _, err := ReadTime(likely, now); err != nil {
			t.Errorf("the advice for %s cannot be followed: %v", text, err)
		}
		if _, err := ReadTime(text, now); err == nil || !strings.Contains(err.Error(), likely) {
			t.Errorf("%s where only a time can be: %v", text, err)
		}
	}
}
