package dsl

import (
	"cmp"
	"regexp"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index/internal/timetext"
)

// nameMath matches {now/d}, {now/d{yyyy.MM}} and {now/d{yyyy.MM.dd|+12:00}}.
var nameMath = regexp.MustCompile(`\{([^{}]*)(?:\{([^{}|]*)(?:\|([^{}]*))?\})?\}`)

// ResolveName returns the name or pattern that Elasticsearch's date math stands for, such as logs-2026.01.15 for
// <logs-{now/d}>. It returns any other name as it is. The name may have the '-' of an exclusion before it.
func ResolveName(name string, now time.Time) (string, error) {
	sign, rest, found := strings.Cut(name, "<")
	inner, closed := strings.CutSuffix(rest, ">")
	if !found || !closed || sign != "" && sign != "-" {
		return name, nil
	}
	valid := len(inner) <= maxNameMath
	inner = nameMath.ReplaceAllStringFunc(inner[:min(len(inner), maxNameMath)], func(expression string) string {
		parts := nameMath.FindStringSubmatch(expression)
		t, err := ParseTime(Value{Kind: String, Text: parts[1]}, "", parts[3], false, now)
		zone, _ := timetext.Zone(parts[3])
		formats, known := parseDateFormat(cmp.Or(parts[2], "yyyy.MM.dd"))
		if err != nil || !known {
			valid = false
			return ""
		}
		return formats[0].format(t.In(zone))
	})
	if !valid || strings.ContainsAny(inner, "{}") {
		return "", Errorf(IllegalArgument, "index name [%.300s] has invalid date math: write it like <logs-{now/d}> or "+
			"<logs-{now-1d/d{yyyy-MM-dd|+01:00}}>", name)
	}
	return sign + inner, nil
}

// maxNameMath is far above the length of a name with date math.
const maxNameMath = 1024
