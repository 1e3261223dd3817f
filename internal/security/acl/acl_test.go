package acl

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// judge is a direct model of Kafka's rule: a matching DENY wins, then a matching ALLOW, and the default is to deny.
func judge(rules []Rule, o Operation, kind Kind, name string) bool {
	allowed := false
	for _, r := range rules {
		named := r.Name == name || r.Name == AnyName
		if r.Prefixed {
			named = strings.HasPrefix(name, r.Name)
		}
		if r.Kind != kind || !named {
			continue
		}
		implied := map[Operation][]Operation{Describe: {Read, Write, Delete, Alter}, DescribeConfigs: {AlterConfigs}}[o]
		switch exact := r.Operation == All || r.Operation == o; {
		case r.Deny && exact:
			return false
		case !r.Deny && (exact || slices.Contains(implied, r.Operation)):
			allowed = true
		}
	}
	return allowed
}

func drawRules(t *rapid.T, names []string) []Rule {
	return rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Rule {
		return Rule{
			Kind: Kind(rapid.IntRange(int(Topic), int(Group)).Draw(t, "kind")), Name: rapid.SampledFrom(names).Draw(t, "name"),
			Prefixed: rapid.Bool().Draw(t, "prefixed"), Operation: Operation(rapid.IntRange(int(All), int(operations)-1).Draw(t, "operation")),
			Deny: rapid.IntRange(0, 3).Draw(t, "deny") == 0,
		}
	}), 0, 12).Draw(t, "rules")
}

// TestAccessAgreesWithModel compares the compiled rules with the model, on names that are prefixes of each other.
func TestAccessAgreesWithModel(t *testing.T) {
	names := []string{"a", "ab", "abc", "b", "*", "*a", "ä"}
	rapid.Check(t, func(t *rapid.T) {
		mine, others := drawRules(t, names), drawRules(t, names)
		ruled := Compile(slices.Values(slices.Concat(mine, others)), nil)
		half := len(mine) / 2
		strict := Combine([]*Access{Compile(slices.Values(mine[:half]), nil), Compile(slices.Values(mine[half:]), nil)}, nil)
		free := Compile(slices.Values(mine), ruled)
		for kind := Topic; kind <= Group; kind++ {
			for o := Read; o < operations; o++ {
				some := false
				for _, name := range append([]string{"zzz"}, names...) {
					want := judge(mine, o, kind, name)
					some = some || want
					if got := strict.May(o, kind, name); got != want {
						t.Fatalf("operation %d on %q of kind %d: %v, want %v", o, name, kind, got, want)
					}
					about := slices.ContainsFunc(slices.Concat(mine, others), func(r Rule) bool {
						r.Operation, r.Deny = All, false
						return judge([]Rule{r}, o, kind, name)
					})
					if got := free.May(o, kind, name); got != (want || !about) {
						t.Fatalf("where no rule is about it, operation %d on %q of kind %d: %v", o, name, kind, got)
					}
				}
				if some && !strict.MaySome(o, kind) {
					t.Fatalf("operation %d is allowed on one resource of kind %d, and on none", o, kind)
				}
			}
		}
	})
}

func TestMaySome(t *testing.T) {
	allow := func(name string, prefixed bool) Rule { return Rule{Topic, name, prefixed, Write, false} }
	deny := func(name string, prefixed bool) Rule { return Rule{Topic, name, prefixed, Write, true} }
	for _, c := range []struct {
		rules []Rule
		want  bool
	}{
		{nil, false},
		{[]Rule{allow("a", false)}, true},
		{[]Rule{allow("a", false), deny("a", false)}, false},
		{[]Rule{allow("a", true), deny("a", false)}, true},
		{[]Rule{allow("ab", true), deny("a", true)}, false},
		{[]Rule{allow("*", false)}, true},
		{[]Rule{allow("*", false), deny("*", false)}, false},
		{[]Rule{{Group, "*", false, Write, false}}, false},
	} {
		if got := Compile(slices.Values(c.rules), nil).MaySome(Write, Topic); got != c.want {
			t.Errorf("%+v: %v", c.rules, got)
		}
	}
	if !(*Access)(nil).MaySome(Write, Topic) {
		t.Error("nil may not do everything")
	}
}

// TestACheckIsCheap matters because a check runs for each topic of each request.
func TestACheckIsCheap(t *testing.T) {
	a := Compile(slices.Values([]Rule{{Topic, "orders.", true, Read, false}, {Topic, "x", false, Read, true}}), nil)
	if n := testing.AllocsPerRun(100, func() {
		if !a.May(Read, Topic, "orders.eu") || a.May(Write, Topic, "orders.eu") {
			t.Error("wrong")
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
