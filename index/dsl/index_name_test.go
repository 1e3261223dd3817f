package dsl

import (
	"testing"
	"time"
)

func TestDateMathInIndexNames(t *testing.T) {
	now := time.Date(2026, 3, 1, 23, 30, 0, 0, time.UTC)
	for name, want := range map[string]string{
		"logs-*":                            "logs-*",
		"a<b>":                              "a<b>",
		"<logs>":                            "logs",
		"<logs-{now/d}>":                    "logs-2026.03.01",
		"-<logs-{now-1d}-*>":                "-logs-2026.02.28-*",
		"<logs-{now/M-1M{yyyy.MM}}>":        "logs-2026.02",
		"<logs-{now/d{yyyy-MM-dd|+01:00}}>": "logs-2026-03-02",
		"<{now{yyyy}}-logs-{now{MM}}>":      "2026-logs-03",
		"<logs-{now/d>":                     "",
		"<logs-{tomorrow}>":                 "",
		"<logs-{now{yyyy|Nowhere}}>":        "",
		"<logs-{now{QQ}}>":                  "",
	} {
		if got, err := ResolveName(name, now); got != want || (err != nil) != (want == "") {
			t.Errorf("%s is %q, %v, want %q", name, got, err, want)
		}
	}
}
