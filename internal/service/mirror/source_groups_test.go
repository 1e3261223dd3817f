package mirror

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestOneDeniedGroupHidesNoOther(t *testing.T) {
	for _, denial := range []error{
		&kadm.AuthError{Err: kerr.TopicAuthorizationFailed},
		&kadm.ShardErrors{Errs: []kadm.ShardError{{Err: kerr.GroupAuthorizationFailed}}},
	} {
		describe := func(_ context.Context, names ...string) (map[string]bool, error) {
			described := map[string]bool{}
			for _, name := range names {
				if strings.HasPrefix(name, "secret") {
					return nil, denial
				}
				described[name] = true
			}
			return described, nil
		}
		got, err := describeVisible(t.Context(), []string{"a", "secret1", "b", "c", "secret2"}, describe)
		if names := slices.Sorted(maps.Keys(got)); err != nil || !slices.Equal(names, []string{"a", "b", "c"}) {
			t.Errorf("after %v: %v, %v", denial, names, err)
		}
	}
}

func TestOffsetsDoNotShowAllTopicsOfAGroup(t *testing.T) {
	all := sourceGroups{reading: map[string][]string{}}
	for _, kind := range []string{"connect", "consumer", "share", "streams"} {
		all.addReader(kadm.ListedGroup{Group: kind, ProtocolType: kind}, nil, slices.Values([]string{"t"}))
	}
	all.addReader(kadm.ListedGroup{Group: "described", ProtocolType: "consumer"}, []string{"u"}, slices.Values([]string{"t"}))
	if !slices.Equal(all.undescribed, []string{"consumer", "share", "streams"}) || all.reading["streams"][0] != "t" || all.reading["described"][0] != "u" {
		t.Errorf("%+v", all)
	}
}
