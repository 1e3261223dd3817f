package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// member holds the ports of one broker. Port 0 picks a free one, which is fine if no other process needs to know it.
type member struct {
	id                  int
	kafka, peer, gossip string
	replication         string // Kafka's replication port, because its peer port is the controller's
	far                 string // the address of its delaying proxy, if any
}

var alone = member{id: 1}

// trio is three brokers that form a cluster. Clients connect to the first, which leads all partitions, because the load
// generator does not follow leaders.
type trio struct {
	brokers []*broker
	doors   []*delayProxy
}

// newTrio creates three brokers, with an optional one-way delay between them.
func newTrio(p product, mode flushMode, parent string, delay time.Duration) (t *trio, err error) {
	t = &trio{}
	defer func() {
		if err != nil {
			err = errors.Join(err, t.Close())
		}
	}()
	var members []member
	for id := 1; id <= 3; id++ {
		m := member{id: id}
		for _, address := range []*string{&m.kafka, &m.peer, &m.gossip, &m.replication} {
			*address, err = fleet.FreeAddress("127.0.0.1")
			if err != nil {
				return t, err
			}
		}
		if delay > 0 {
			door, err := newDelayProxy(p.replicates(m), delay)
			if err != nil {
				return t, err
			}
			t.doors = append(t.doors, door)
			m.far = door.listener.Addr().String()
		}
		members = append(members, m)
	}
	for _, m := range members {
		b, err := newBroker(p, mode, parent, false, m, p.cluster(m, members)...)
		if err != nil {
			return t, err
		}
		t.brokers = append(t.brokers, b)
	}
	return t, nil
}

// chronikCluster are the flags of a node in a cluster.
func chronikCluster(m member, all []member) []string {
	var join []string
	for _, other := range all {
		join = append(join, other.gossip)
	}
	flags := []string{"--node-id", fmt.Sprint(m.id), "--join", strings.Join(join, ","), "--bootstrap-expect", fmt.Sprint(len(all))}
	if m.far != "" {
		flags = append(flags, "--peer-advertise", m.far)
	}
	return flags
}

// kafkaCluster are the configs of a node that is broker and controller.
func kafkaCluster(m member, all []member) []string {
	var voters []string
	for _, other := range all {
		voters = append(voters, fmt.Sprintf("%d@%s", other.id, other.peer))
	}
	seen := m.replication
	if m.far != "" {
		seen = m.far
	}
	return []string{
		"--set", fmt.Sprintf("node.id=%d", m.id), "--set", "controller.quorum.voters=" + strings.Join(voters, ","),
		"--set", fmt.Sprintf("listeners=PLAINTEXT://%s,REPLICATION://%s,CONTROLLER://%s", m.kafka, m.replication, m.peer),
		"--set", fmt.Sprintf("advertised.listeners=PLAINTEXT://%s,REPLICATION://%s", m.kafka, seen),
		"--set", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,REPLICATION:PLAINTEXT,CONTROLLER:PLAINTEXT",
		"--set", "inter.broker.listener.name=REPLICATION", "--set", "offsets.topic.replication.factor=3", "--set", "offsets.topic.num.partitions=50",
		"--set", "transaction.state.log.replication.factor=3", "--set", "transaction.state.log.min.isr=2",
	}
}

// Start implements Target.
func (t *trio) Start(ctx context.Context) (time.Duration, error) {
	began := time.Now()
	var starts errgroup.Group
	for _, b := range t.brokers {
		starts.Go(func() error { _, err := b.Start(ctx); return err })
	}
	err := starts.Wait()
	return time.Since(began), err
}

// Addr implements Target.
func (t *trio) Addr() string { return t.brokers[0].Addr() }

// PIDs implements Target.
func (t *trio) PIDs() (all []int) {
	for _, b := range t.brokers {
		all = append(all, b.PIDs()...)
	}
	return all
}

// Kill implements Target.
func (t *trio) Kill() error { return t.each((*broker).Kill) }

// Stop implements Target.
func (t *trio) Stop() error { return t.each((*broker).Stop) }

// Close implements Target. All nodes are signaled at once, because a stopping node waits for others to take over.
func (t *trio) Close() error {
	err := t.each((*broker).Close)
	for _, d := range t.doors {
		err = errors.Join(err, d.Close())
	}
	return err
}

func (t *trio) each(do func(*broker) error) error {
	errs := make([]error, len(t.brokers))
	var all errgroup.Group
	for i, b := range t.brokers {
		all.Go(func() error { errs[i] = do(b); return nil })
	}
	_ = all.Wait()
	return errors.Join(errs...)
}

// Chill implements Target.
func (t *trio) Chill() error { return t.each((*broker).Chill) }

// Trouble implements Target.
func (t *trio) Trouble() string {
	var all []string
	for _, b := range t.brokers {
		all = append(all, b.Trouble())
	}
	return strings.Join(all, "\n")
}
