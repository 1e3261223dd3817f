package raftmeta

import (
	"strings"
	"testing"
)

func TestValidTenantName(t *testing.T) {
	for name, want := range map[string]bool{
		"a": true, "0": true, "acme-2": true, strings.Repeat("a", 63): true,
		"": false, "-a": false, "a-": false, "A": false, "a.b": false, "a/b": false, "a b": false, "ä": false, strings.Repeat("a", 64): false,
	} {
		if got := ValidTenantName(name); got != want {
			t.Errorf("%q: %v", name, got)
		}
	}
}

func TestTenantRules(t *testing.T) {
	im := applyAll(t, NewImage(),
		&RegisterBroker{ID: 1, Incarnation: testID(1)}, &ActivateBroker{1, 1},
		&PutTenant{Tenant{Name: "acme", Limits: map[string]int64{LimitPartitions: 3}}},
		&CreateTopic{ID: testID(1), Tenant: "acme", Name: "t", Assignments: [][]int32{{1}, {1}}})
	acme, _ := im.Tenant("acme")
	topic := func(tenant, name string, partitions int) Command {
		return &CreateTopic{ID: testID(9), Tenant: tenant, Name: name, Assignments: [][]int32{{1}, {1}}[:partitions]}
	}
	foreign := exampleACL(2)
	for name, c := range map[string]struct {
		cmd  Command
		want error
	}{
		"a topic of nobody":             {topic("other", "t", 1), ErrUnknownTenant},
		"a user of nobody":              {&AlterUser{Tenant: "other", Name: "a", Put: []Credential{exampleCredential(1, 1)}, DecoyKey: DecoyKey{1}}, ErrUnknownTenant},
		"an ACL of nobody":              {&AlterACLs{Add: []ACL{foreign}}, ErrUnknownTenant},
		"a group of nobody":             {&PutGroup{firstOwner, exampleGroup()}, ErrUnknownTenant},
		"offsets of nobody":             {&CommitOffsets{CoordEpoch: firstOwner, Tenant: "other", Group: "g", Generation: -1}, ErrUnknownTenant},
		"the last partition":            {topic("acme", "u", 1), nil},
		"one too many":                  {topic("acme", "u", 2), ErrTenantFull},
		"wider":                         {&CreatePartitions{testID(1), 2, [][]int32{{1}}}, nil},
		"too wide":                      {&CreatePartitions{testID(1), 2, [][]int32{{1}, {1}}}, ErrTenantFull},
		"as many as one likes, outside": {topic("", "t", 2), nil},
		"twice":                         {&PutTenant{Tenant{Name: "acme"}}, ErrTenantChanged},
		"a change":                      {&PutTenant{Tenant{Name: "acme", Revision: acme.Revision}}, nil},
		"a late change":                 {&PutTenant{Tenant{Name: "acme", Revision: acme.Revision - 1}}, ErrTenantChanged},
		"a change of nobody":            {&PutTenant{Tenant{Name: "other", Revision: 1}}, ErrTenantChanged},
		"no label":                      {&PutTenant{Tenant{Name: "a/b"}}, ErrInvalidRequest},
		"less than none":                {&PutTenant{Tenant{Name: "b", Limits: map[string]int64{"x": -1}}}, ErrInvalidRequest},
		"gone while in use":             {&RemoveTenant{"acme"}, ErrInvalidRequest},
		"gone already":                  {&RemoveTenant{"other"}, nil},
	} {
		if err := rejection(t, im, c.cmd); err != c.want {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

// TestDeletedTenant checks that repeating RemoveTenant eventually removes the tenant, and that other tenants keep their
// resources of the same names.
func TestDeletedTenant(t *testing.T) {
	acl := exampleACL(2)
	acl.Tenant = "acme"
	im := applyAll(t, NewImage(),
		&RegisterBroker{ID: 1, Incarnation: testID(1)}, &ActivateBroker{1, 1},
		&PutTenant{Tenant{Name: "acme"}}, &PutTenant{Tenant{Name: "acm"}},
		&CreateTopic{ID: testID(1), Tenant: "acme", Name: "t", Assignments: [][]int32{{1}}},
		&CreateTopic{ID: testID(2), Tenant: "acm", Name: "t", Assignments: [][]int32{{1}}},
		&PutGroup{firstOwner, Group{Tenant: "acme", ID: "g"}},
		&AlterUser{Tenant: "acme", Name: "a", Put: []Credential{exampleCredential(1, 1)}, DecoyKey: DecoyKey{1}},
		&AlterACLs{Add: []ACL{acl}})
	acme, _ := im.Tenant("acme")
	im = applyAll(t, im, &PutTenant{Tenant{Name: "acme", State: TenantDeleting, Revision: acme.Revision}})
	acme, _ = im.Tenant("acme")
	if err := rejection(t, im, &PutTenant{Tenant{Name: "acme", Revision: acme.Revision}}); err != ErrUnknownTenant {
		t.Errorf("it came back: %v", err)
	}
	for range 4 {
		im = applyAll(t, im, &RemoveTenant{"acme"})
	}
	if err := rejection(t, im, &RemoveTenant{"acme"}); err != ErrTenantHasFiles {
		t.Errorf("with files on a broker: %v", err)
	}
	im = applyAll(t, im, &ConfirmDeletion{testID(1), 1}, &RemoveTenant{"acme"})
	if _, ok := im.Tenant("acme"); ok {
		t.Error("it is still there")
	}
	if _, ok := im.Topic("acm", "t"); !ok || im.TopicCount() != 1 {
		t.Error("the topic of another tenant went, too")
	}
}

func TestTemplatesGoWithTheirTenant(t *testing.T) {
	template := func(tenant string) *SetConfig {
		return &SetConfig{Type: SearchResource, Tenant: tenant, Name: "a", Change: ConfigChange{Ops: []ConfigOp{{Key: "k"}}}}
	}
	im := applyAll(t, NewImage(), &PutTenant{Tenant{Name: "acme"}}, template("acme"), template(""))
	acme, _ := im.Tenant("acme")
	im = applyAll(t, im, &PutTenant{Tenant{Name: "acme", State: TenantDeleting, Revision: acme.Revision}},
		&RemoveTenant{"acme"}, &RemoveTenant{"acme"})
	_, exists := im.Tenant("acme")
	if exists || im.ConfigNames("acme", SearchResource) != nil || len(im.ConfigNames("", SearchResource)) != 1 {
		t.Error("the tenant or its template is still there, or that of the default tenant is gone")
	}
}
