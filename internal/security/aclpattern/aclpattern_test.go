package aclpattern

import (
	"strings"
	"testing"
)

func TestParseNew(t *testing.T) {
	for text, want := range map[string]struct {
		Pattern
		topic, group bool // accepted for these
	}{
		`orders`:            {Pattern{"orders", false}, true, true},
		`orders*`:           {Pattern{"orders", true}, true, true},
		`*`:                 {Pattern{"*", false}, true, true},
		`my group`:          {Pattern{"my group", false}, false, true},
		`"my group"`:        {Pattern{"my group", false}, true, true},
		`shop/common.proto`: {Pattern{"shop/common.proto", false}, true, true},
		`https://a/*`:       {Pattern{"https://a/", true}, true, true},
		`a,b`:               {Pattern{"a,b", false}, false, false},
		`"a,b"`:             {Pattern{"a,b", false}, true, true},
		`"orders"`:          {Pattern{`"orders"`, false}, false, true},
		`"orders*"`:         {Pattern{"orders*", false}, true, true},
		`"*"*`:              {Pattern{"*", true}, true, true},
		`*orders`:           {Pattern{"*orders", false}, false, false},
		`orders**`:          {Pattern{"orders*", true}, false, false},
		``:                  {Pattern{}, false, false},
	} {
		got, topicErr := ParseNew(text, true)
		_, groupErr := ParseNew(text, false)
		if got != want.Pattern || (topicErr == nil) != want.topic || (groupErr == nil) != want.group {
			t.Errorf("%s: %#v; for a topic: %v; for a group: %v", text, got, topicErr, groupErr)
		}
	}
}

// TestEveryPatternHasItsOwnText tries all names of up to four troublesome characters.
func TestEveryPatternHasItsOwnText(t *testing.T) {
	names := []string{""}
	for i := 0; len(names[i]) < 4; i++ {
		for _, c := range strings.Split("a*\"\\ \n\xff',`", "") {
			names = append(names, names[i]+c)
		}
	}
	for _, name := range names[1:] {
		for _, p := range []Pattern{{name, false}, {name, true}} {
			if got := Parse(p.String()); got != p {
				t.Errorf("%#v is written as %s, which reads as %#v", p, p, got)
			}
			if got, err := ParseNew(p.AsTopic(), true); got != p || err != nil {
				t.Errorf("%#v is written as the topic %s, which reads as %#v, %v", p, p.AsTopic(), got, err)
			}
		}
	}
}
