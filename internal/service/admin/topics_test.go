package admin

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

func free(int) error { return nil }

func create(t *testing.T, b *Batch, topic NewTopic) (*raftmeta.Topic, error) {
	commit, err := b.PlanTopic(t.Context(), topic)
	if err != nil {
		return nil, err
	}
	return commit()
}

func sized(name string, partitions, factor int) NewTopic {
	return NewTopic{Name: name, Partitions: partitions, ReplicationFactor: factor}
}

func TestCreateTopic(t *testing.T) {
	assigned := func(a ...Assignment) NewTopic { return NewTopic{"t", Default, Default, a, nil} }
	configured := func(key string, value *string) NewTopic {
		return NewTopic{"t", 1, 1, nil, map[string]*string{key: value}}
	}
	for name, c := range map[string]struct {
		topic              NewTopic
		want               error
		partitions, factor int
	}{
		"defaults":           {sized("t", Default, Default), nil, 2, 1},
		"on all brokers":     {sized("t", 5, 3), nil, 5, 3},
		"assigned":           {assigned(Assignment{1, []int32{3, 1}}, Assignment{0, []int32{1, 2}}), nil, 2, 2},
		"configured":         {configured("retention.ms", new("1000")), nil, 1, 1},
		"longest name":       {sized(strings.Repeat("n", 249), 1, 1), nil, 1, 1},
		"name too long":      {topic: sized(strings.Repeat("n", 250), 1, 1), want: raftmeta.ErrInvalidTopic},
		"slash":              {topic: sized("acme/t", 1, 1), want: raftmeta.ErrInvalidTopic},
		"reserved":           {topic: sized("__consumer_offsets", 1, 1), want: raftmeta.ErrInvalidTopic},
		"exists":             {topic: sized("a.b", 1, 1), want: raftmeta.ErrTopicExists},
		"collides":           {topic: sized("a_b", 1, 1), want: raftmeta.ErrTopicCollides},
		"no partitions":      {topic: sized("t", 0, 1), want: raftmeta.ErrInvalidPartitions},
		"many partitions":    {topic: sized("t", MaxPartitions+1, 1), want: raftmeta.ErrLimitExceeded},
		"many replicas":      {topic: sized("t", 1, 4), want: ErrInvalidReplicationFactor},
		"null config":        {topic: configured("retention.ms", nil), want: ErrInvalidConfig},
		"unknown config":     {topic: configured("no.such", new("1")), want: ErrInvalidConfig},
		"unknown field type": {topic: configured("search.fields", new("n:number")), want: ErrInvalidConfig},
		"sized and assigned": {topic: NewTopic{"t", 1, 1, []Assignment{{0, []int32{1}}}, nil}, want: ErrInvalidRequest},
		"gap":                {topic: assigned(Assignment{1, []int32{1}}), want: raftmeta.ErrInvalidAssignment},
		"unknown broker":     {topic: assigned(Assignment{0, []int32{9}}), want: raftmeta.ErrInvalidAssignment},
		"broker twice":       {topic: assigned(Assignment{0, []int32{1, 1}}), want: raftmeta.ErrInvalidAssignment},
	} {
		for _, dryRun := range []bool{false, true} {
			w := newWorld(t)
			topic, err := create(t, w.NewBatch("", dryRun, free), c.topic)
			switch {
			case !errors.Is(err, c.want):
				t.Errorf("%s, dry run %t: %v, want %v", name, dryRun, err, c.want)
			case (w.proposals > 0) != (err == nil && !dryRun):
				t.Errorf("%s, dry run %t: %d proposals", name, dryRun, w.proposals)
			case err == nil && (len(topic.Partitions) != c.partitions || topic.ReplicationFactor() != c.factor):
				t.Errorf("%s, dry run %t: %+v", name, dryRun, topic.Partitions)
			}
		}
	}
}

func TestNamesCollideWhereCaseIsIgnored(t *testing.T) {
	for ignore, want := range map[bool]error{false: nil, true: raftmeta.ErrTopicCollides} {
		w := newWorld(t)
		w.o.IgnoreCase = ignore
		b := w.NewBatch("", false, free)
		if _, err := b.PlanTopic(t.Context(), sized("planned", 1, 1)); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"A.b", "Planned"} {
			if _, err := b.PlanTopic(t.Context(), sized(name, 1, 1)); !errors.Is(err, want) {
				t.Errorf("%s, ignoring case %t: %v", name, ignore, err)
			}
		}
	}
}

func TestAddPartitions(t *testing.T) {
	for name, c := range map[string]struct {
		topic       string
		total       int
		assignments [][]int32
		want        error
	}{
		"placed":           {"a.b", 5, nil, nil},
		"assigned":         {"a.b", 3, [][]int32{{3, 1}}, nil},
		"unknown topic":    {"other", 3, nil, raftmeta.ErrUnknownTopic},
		"no more":          {"a.b", 2, nil, raftmeta.ErrInvalidPartitions},
		"too many":         {"a.b", MaxPartitions + 1, nil, raftmeta.ErrLimitExceeded},
		"empty assignment": {"a.b", 3, [][]int32{}, raftmeta.ErrInvalidAssignment},
		"another factor":   {"a.b", 3, [][]int32{{1}}, raftmeta.ErrInvalidAssignment},
	} {
		w, want := newWorld(t), 2
		if c.want == nil {
			want = c.total
		}
		err := w.NewBatch("", false, free).AddPartitions(t.Context(), c.topic, c.total, c.assignments)
		if topic, _ := w.committed.Topic("", "a.b"); !errors.Is(err, c.want) || len(topic.Partitions) != want {
			t.Errorf("%s: %v and %d partitions, want %v and %d", name, err, len(topic.Partitions), c.want, want)
		}
	}
}

func TestTenantLimitHoldsInDryRuns(t *testing.T) {
	for dryRun, logged := range map[bool][]string{false: {"acme partitions"}, true: nil} {
		w := newWorld(t)
		b := w.NewBatch("acme", dryRun, free)
		_, first := create(t, b, sized("a.b", 2, 1)) // the default tenant has this name, too
		_, second := create(t, b, sized("t", 2, 1))
		if first != nil || !errors.Is(second, raftmeta.ErrTenantFull) || !slices.Equal(w.limits, logged) {
			t.Errorf("dry run %t: %v, then %v; logged %q", dryRun, first, second, w.limits)
		}
	}
}

func TestAnOldImageRejectsNothing(t *testing.T) {
	w := newWorld(t)
	w.join(4)
	if _, err := create(t, w.NewBatch("", false, free), sized("wide", 1, 4)); err != nil {
		t.Errorf("a topic that needs a new broker: %v", err)
	}
	w.elsewhere(&raftmeta.CreatePartitions{ID: uuid.ID{2}, ExpectedCount: 2, Assignments: [][]int32{{1, 2}}})
	charges := 0
	b := w.NewBatch("", false, func(int) error { charges++; return nil })
	if err := b.AddPartitions(t.Context(), "a.b", 5, nil); err != nil || charges != 1 {
		t.Errorf("partitions after another request added some: %v, charged %d times", err, charges)
	}
}

func TestEnsureTopic(t *testing.T) {
	w := newWorld(t)
	w.elsewhere(&raftmeta.CreateTopic{ID: uuid.ID{3}, Name: "raced", Assignments: [][]int32{{1}}})
	overrides := map[string]string{"search.enable": "true"}
	for _, c := range []struct {
		name    string
		created bool
	}{{"raced", false}, {"a.b", false}, {"new", true}} {
		topic, created, err := w.EnsureTopic(t.Context(), "", c.name, overrides, free)
		if err != nil || created != c.created || (topic.Config["search.enable"] == "true") != created {
			t.Errorf("%s: %+v, created %t, %v", c.name, topic, created, err)
		}
	}
	throttled := errors.New("throttled")
	if _, _, err := w.EnsureTopic(t.Context(), "", "t", nil, func(int) error { return throttled }); err != throttled {
		t.Errorf("a topic that cannot be charged: %v", err)
	}
}

// The default that a cluster of three chose for itself must not keep a smaller cluster from creating topics.
func TestDefaultFactorFollowsAClusterThatHasShrunk(t *testing.T) {
	w := newWorld(t)
	set := func(resource, key, value string, want int) {
		t.Helper()
		op := raftmeta.ConfigOp{Kind: raftmeta.ConfigSet, Key: key, Value: value}
		w.elsewhere(&raftmeta.SetConfig{Type: raftmeta.BrokerResource, Name: resource, Change: raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{op}}})
		w.seen = w.committed
		w.o.Settings.Reload()
		if got := w.o.Settings.DefaultReplicationFactor(); got != want {
			t.Errorf("with %s=%s in %q the default is %d, want %d", key, value, resource, got, want)
		}
	}
	set("bootstrap", "default.replication.factor", "4", 3)
	set("bootstrap.pending", "founders", "4", 4)
	w = newWorld(t)
	set("", "default.replication.factor", "5", 5)
}
