package raftmeta

import (
	"bytes"
	"errors"
	"testing"
)

func TestFeatureLevelRules(t *testing.T) {
	im := applyAll(t, NewImage(), &InitCluster{testID(200)},
		&RegisterBroker{ID: 1, Incarnation: testID(1), Levels: Levels{1, 3}},
		&RegisterBroker{ID: 2, Incarnation: testID(2)})
	register := func(id int32, levels Levels) Command {
		return &RegisterBroker{ID: id, Incarnation: testID(9), Levels: levels, Previous: epochIn(im, id)}
	}
	expect := func(name string, cmd Command, want error) {
		t.Helper()
		if err := rejection(t, im, cmd); err != want {
			t.Errorf("%s: %v, want %v", name, err, want)
		}
	}
	expect("before there is a cluster", &RaiseFeatureLevel{Level: 1}, nil)
	if err := rejection(t, NewImage(), &RaiseFeatureLevel{Level: 1}); err != ErrInvalidRequest {
		t.Errorf("without a cluster: %v", err)
	}
	expect("a release that has dropped the level", register(3, Levels{2, 3}), ErrUnsupportedLevel)
	expect("with an old broker, up or down", &RaiseFeatureLevel{Level: 2}, ErrUnsupportedLevel)
	im = applyAll(t, im, register(2, Levels{1, 2}))
	expect("beyond the oldest", &RaiseFeatureLevel{Level: 3}, ErrUnsupportedLevel)
	im = applyAll(t, im, &RaiseFeatureLevel{Level: 2}, &InitCluster{testID(200)})
	if im.FeatureLevel() != 2 {
		t.Errorf("level %d", im.FeatureLevel())
	}
	expect("again", &RaiseFeatureLevel{Level: 2}, nil)
	expect("back", &RaiseFeatureLevel{Level: 1}, ErrLevelFalls)
	expect("an old broker", register(3, Levels{}), ErrUnsupportedLevel)
	expect("an old run of a known broker", register(1, Levels{1, 1}), ErrUnsupportedLevel)
	expect("a new broker", register(3, Levels{2, 3}), nil)
	if back := snapshotAndBack(t, im); back.FeatureLevel() != 2 {
		t.Errorf("level %d after a snapshot", back.FeatureLevel())
	}
}

// A raise that ignores fenced brokers is a new version of the command, so a stored raise that failed still fails.
func TestRaiseIgnoresOnlyFencedBrokers(t *testing.T) {
	old := func(run int, previous int64) Command {
		return &RegisterBroker{ID: 1, Incarnation: testID(run), Levels: Levels{1, 5}, Previous: previous}
	}
	fenced := applyAll(t, NewImage(), &InitCluster{testID(200)}, old(1, 0))
	active := applyAll(t, fenced, &ActivateBroker{1, epochIn(fenced, 1)})
	stored, err := decodeCommand([]byte{24, 1, 12}) // as release 0.5 wrote the raise to level 6
	if err != nil {
		t.Fatal(err)
	}
	if err := rejection(t, fenced, stored); err != ErrUnsupportedLevel {
		t.Errorf("a stored raise: %v", err)
	}
	raise := &RaiseFeatureLevel{Level: MinLevel, IgnoreFenced: true}
	if err := rejection(t, active, raise); err != ErrUnsupportedLevel {
		t.Errorf("with an active broker: %v", err)
	}
	raised := snapshotAndBack(t, applyAll(t, fenced, raise))
	if err := rejection(t, raised, old(2, epochIn(raised, 1))); err != ErrUnsupportedLevel || raised.FeatureLevel() != MinLevel {
		t.Errorf("the old release returns at level %d: %v", raised.FeatureLevel(), err)
	}
}

func epochIn(im *Image, id int32) int64 {
	if b, ok := im.Broker(id); ok {
		return b.Epoch
	}
	return 0
}

// Releases that know only the first feature level must compute the same state hash as releases without feature levels.
func TestFirstLevelIsNotWritten(t *testing.T) {
	encoded := func(levels Levels) []byte {
		c := coder{}
		brokerFields(&c, &Broker{ID: 1, Levels: levels})
		return c.buf
	}
	old := encoded(Levels{})
	if got := encoded(SupportedLevels); newestLevel == FirstLevel && !bytes.Equal(got, old) {
		t.Errorf("%x, want %x", got, old)
	}
	if got := encoded(Levels{1, 2}); !bytes.Equal(got, append(old, 2, 4)) {
		t.Errorf("levels 1 to 2: %x behind %x", got, old)
	}
	for _, bad := range [][]byte{{2, 2}, {0, 0}, {2}, {2, 1}, {2, 4, 0}} {
		if err := decodeInto(append(bytes.Clone(old), bad...), func(c *coder) { brokerFields(c, &Broker{}) }); !errors.Is(err, ErrCorrupt) {
			t.Errorf("levels %x: %v", bad, err)
		}
	}
}

// ofLevelTwo stands for a command of a future release. It is encoded like an existing command, so that this release's
// nodes can act as the future ones.
type ofLevelTwo struct{ *SetDraining }

func (ofLevelTwo) level() uint16 { return 2 }

// TestRollingUpgrade upgrades three nodes in turn to a release with a second feature level. Neither a broker nor the
// controller may propose the new commands until all nodes are upgraded and the level is raised.
func TestRollingUpgrade(t *testing.T) {
	road := &badRoad{}
	c := newClusterWith(t, func(o *Options) { o.Forward = road.forward })
	road.c = c
	c.propose(t, &InitCluster{testID(200)})
	register := func(id int32, run int, levels Levels) {
		t.Helper()
		c.propose(t, &RegisterBroker{ID: id, Incarnation: testID(10*run + int(id)), Levels: levels, Previous: epochIn(c.leader(t).Image(), id)})
	}
	for id := int32(1); id <= 3; id++ {
		register(id, 1, Levels{1, 1})
	}
	news := ofLevelTwo{&SetDraining{3, true}}
	for id := int32(1); id <= 3; id++ {
		register(id, 2, Levels{1, 2})
		c.catchUp(t)
		for name, n := range c.nodes {
			if _, err := n.Propose(testContext(t), news); !errors.Is(err, ErrLevelTooLow) {
				t.Errorf("%d nodes are new, and %s proposes: %v", id, name, err)
			}
		}
		if _, err := c.leader(t).ProposeAsLeader(testContext(t), news); !errors.Is(err, ErrLevelTooLow) {
			t.Errorf("%d nodes are new, and the controller proposes: %v", id, err)
		}
		if _, err := c.nodes["1-test"].Propose(testContext(t), &RaiseFeatureLevel{Level: 2}); id < 3 && err != ErrUnsupportedLevel || id == 3 && err != nil {
			t.Errorf("%d nodes are new, and the level is raised: %v", id, err)
		}
	}
	c.catchUp(t)
	for name, n := range c.nodes {
		if _, err := n.Propose(testContext(t), news); err != nil {
			t.Errorf("after the upgrade %s proposes: %v", name, err)
		}
	}
	if b, _ := c.leader(t).Image().Broker(3); !b.Draining {
		t.Error("the new command had no effect")
	}
}
