package config

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func publish(starts ...map[string]string) Published {
	all := Published{}
	for i, settings := range starts {
		all[int32(i+1)], _ = Start{Settings: settings, Joins: true}.Publication(nil)
	}
	return all
}

func TestNodesUseTheSafestValue(t *testing.T) {
	type settings = map[string]string
	for _, c := range []struct {
		a, b       settings
		name, want string
	}{
		{settings{"log.retention.hours": "8760"}, nil, "log.retention.ms", "31536000000"},
		{settings{"log.retention.minutes": "1"}, nil, "log.retention.ms", weekInMs},
		{settings{"log.retention.hours": "-1"}, settings{"log.retention.ms": "99999999999"}, "log.retention.ms", "-1"},
		{settings{"log.retention.bytes": "5"}, settings{"log.retention.bytes": "7"}, "log.retention.bytes", "7"},
		{settings{"log.retention.bytes": "5"}, nil, "log.retention.bytes", "-1"},
		{settings{"log.cleanup.policy": "compact"}, nil, "log.cleanup.policy", ""},
		{settings{"log.cleanup.policy": "delete, compact"}, settings{"log.cleanup.policy": "compact"}, "log.cleanup.policy", "compact"},
		{settings{Security: "observing"}, settings{Security: "enforcing"}, Security, "enforcing"},
		{settings{SuperUsers: "User:b;User:a"}, settings{SuperUsers: "User:a; User:c"}, SuperUsers, "User:a"},
		{settings{EveryoneIfNoACL: "TRUE"}, nil, EveryoneIfNoACL, "false"},
		{settings{"delete.topic.enable": "false"}, nil, "delete.topic.enable", "false"},
		{settings{BackupInterval: "60000"}, nil, BackupInterval, "60000"},
		{settings{BackupInterval: "60000"}, settings{BackupInterval: "1000"}, BackupInterval, "1000"},
	} {
		p, _ := ProtectionOf(c.name)
		for _, all := range []Published{publish(c.a, c.b), publish(c.b, c.a)} {
			for _, own := range []settings{c.a, c.b} {
				if got, _ := p.In(Harden(own, all.Safest())); got != c.want {
					t.Errorf("%v and %v: a node uses %q, want %q", c.a, c.b, got, c.want)
				}
				if _, given := p.In(Harden(own, all.Safest())); given && c.want == p.Default {
					t.Errorf("%v and %v: the default counts as an operator's value on one node only", c.a, c.b)
				}
			}
			if list := all.Warnings(2, nil); len(list) != 1 || !strings.Contains(list[0], "differ in "+c.name) {
				t.Errorf("%v and %v: %q", c.a, c.b, list)
			}
		}
	}
	same := publish(settings{"log.retention.hours": "1", SuperUsers: "User:a;User:b"}, settings{"log.retention.minutes": "060", SuperUsers: "User:b;User:a"})
	if list := same.Warnings(2, nil); len(list) > 0 {
		t.Errorf("the same values in other words: %q", list)
	}
	if list := publish(settings{Security: "enforcing"}, nil).Warnings(2, settings{Security: "observing"}); len(list) > 0 {
		t.Errorf("a difference that a dynamic config overrides: %q", list)
	}
}

func TestNodeInheritsOnlyWhatItOmits(t *testing.T) {
	safest := publish(map[string]string{
		KafkaAuth: Required, Security: "enforcing", "log.retention.hours": "1", "delete.topic.enable": "false", BackupInterval: "1000",
	}).Safest()
	values, inherited := Start{Settings: map[string]string{Security: "open"}}.Publication(safest)
	if !slices.Equal(inherited, []string{KafkaAuth, "delete.topic.enable"}) || values[HTTPAuth] != Required || values[Security] != "open" ||
		values["log.retention.ms"] != weekInMs {
		t.Errorf("inherited %q, published %v", inherited, values)
	}
	if again, _ := (Start{Settings: map[string]string{Security: "open"}}).Publication(Published{1: values}.Safest()); !maps.Equal(again, values) {
		t.Errorf("after the other node is gone, it publishes %v", again)
	}
	list := Published{1: values}.Warnings(2, nil)
	if len(list) != 2 || !strings.Contains(list[0], "--unset kafka-auth,delete.topic.enable") || !strings.Contains(list[1], "no --join") {
		t.Errorf("%q", list)
	}
}

func TestRestoredNodeInheritsWhatAListenerProtected(t *testing.T) {
	backup, _ := Start{Settings: map[string]string{HTTPAuth: Required}, Listeners: map[string]string{"PUBLIC": Required}}.Publication(nil)
	for _, c := range []struct {
		start           Start
		inherited, http string
	}{
		{Start{Restored: true}, KafkaAuth, Required},
		{Start{Restored: true, Listeners: map[string]string{"PUBLIC": ""}}, "listener.PUBLIC", Required},
		{Start{Restored: true, Settings: map[string]string{KafkaAuth: "optional"}}, "", "optional"},
		{Start{}, "", "optional"}, // a node beside those that have the listener
	} {
		values, inherited := c.start.Publication(Published{1: backup}.Safest())
		if strings.Join(inherited, ",") != c.inherited || values[HTTPAuth] != c.http {
			t.Errorf("%+v: inherited %q, published %v", c.start, inherited, values)
		}
	}
}

func TestWhatANodeInherits(t *testing.T) {
	with, without := map[string]string{KafkaAuth: Required}, map[string]string{}
	for name, c := range map[string]struct {
		all      Published
		node     int32
		inherits bool
	}{
		"it had the value, and lost its disk": {publish(with, without, without), 1, true},
		"it was started with --unset":         {publish(without, with, with), 1, false},
		"another has joined by mistake":       {publish(without, without, without, with), 1, false},
		"it is new, beside such a node":       {publish(without, without, without, with), 5, false},
		"it is new":                           {publish(with), 2, true},
	} {
		if _, inherited := (Start{}).Publication(c.all.Inheritable(c.node)); (len(inherited) > 0) != c.inherits {
			t.Errorf("%s: the node inherits %q", name, inherited)
		}
	}
}
