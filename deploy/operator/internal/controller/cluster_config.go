package controller

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/chronik-stream/chronik/deploy/operator/internal/admin"
	"github.com/chronik-stream/chronik/deploy/operator/internal/plan"
)

const minInSyncKey = "min.insync.replicas"

// electionKeys must be the same on all nodes, so they go into the metadata instead of the pods' flags.
var electionKeys = []string{minInSyncKey, "unclean.leader.election.enable", "unclean.recovery.strategy"}

// configure sets the configs that live in the metadata, and deletes those that the spec no longer has.
func (p *pass) configure(ctx context.Context) error {
	if p.observed.Cluster == nil || !p.observed.Formed {
		return nil
	}
	spec, status, wanted := &p.c.Spec, &p.c.Status, map[string]string{}
	if p.replicas() >= 3 {
		wanted[minInSyncKey] = "2" // also if the cluster began with one node
	}
	for _, key := range electionKeys {
		if value, ok := spec.Config[key]; ok {
			wanted[key] = string(value)
		}
	}
	if b := spec.Backup; b != nil {
		wanted["backup.interval.ms"] = strconv.FormatInt(b.Interval.Milliseconds(), 10)
		wanted["backup.retention.ms"] = strconv.FormatInt(b.Retention.Milliseconds(), 10)
	}
	keys := withKeys(status.DynamicConfigs, wanted)
	if spec.Restore != nil { // a rehearsal must not continue the schedule that it has restored
		keys = withKeys(keys, map[string]string{"backup.interval.ms": ""})
	}
	if len(keys) == 0 {
		return nil
	}
	have, err := p.conn.ClusterConfigs(ctx, keys)
	if change := difference(have, wanted, false); err == nil && len(change) > 0 {
		err = p.conn.AlterClusterConfigs(ctx, change)
	}
	if err != nil {
		return fmt.Errorf("set broker configs: %w", err)
	}
	status.DynamicConfigs = withKeys(nil, wanted)
	return nil
}

// withKeys returns the sorted union of a list and the keys of a map.
func withKeys(list []string, m map[string]string) []string {
	all := slices.AppendSeq(slices.Clone(list), maps.Keys(m))
	slices.Sort(all)
	return slices.Compact(all)
}

// rotateCA takes the next step of a CA rotation. The next pass gives the result to the nodes.
func (p *pass) rotateCA(ctx context.Context) error {
	loaded := authority(p.ca.Data).rotating() && p.certificatesLoaded(ctx)
	var step plan.CAStep
	err := p.saveSecret(ctx, dataOwner(p.c), &p.ca, func(data map[string][]byte) (err error) {
		step, err = authority(data).rotate(p.c, loaded, p.now)
		return err
	})
	if err != nil {
		return err
	}
	reason, message := "WaitingForNodes", "Waiting for all nodes to load their certificates"
	switch step {
	case plan.KeepCA:
		reason, message = "Current", ""
	case plan.AwaitClients:
		end := authority(p.ca.Data).overlapEnd(p.c).Format(time.RFC3339)
		reason, message = "WaitingForClients", "Waiting until "+end+" for clients to read their Secrets again"
	case plan.AddCA:
		p.events.Eventf(p.c, nil, corev1.EventTypeNormal, "RotatingCA",
			"AddCA", "Added a new CA: clients need the new ca.crt")
	case plan.PromoteCA:
		p.events.Eventf(p.c, nil, corev1.EventTypeNormal,
			"RotatingCA", "PromoteCA", "The new CA signs all certificates")
	case plan.DropCA:
		p.events.Eventf(p.c, nil, corev1.EventTypeNormal, "RotatingCA", "DropCA", "Removed the old CA")
	}
	p.c.Status.ObservedGeneration = p.c.Generation
	setCondition(&p.c.Status.Progress, "RotatingCA", step != plan.KeepCA, reason, message)
	return nil
}

// certificatesLoaded reports whether every node serves the certificate that is in its Secret.
func (p *pass) certificatesLoaded(ctx context.Context) bool {
	wanted, err := authority(p.nodes.Data).pair("tls").Parse()
	if err != nil || len(p.pods) < p.replicas() {
		return false
	}
	for _, pod := range p.pods {
		if !isReady(pod) {
			return false
		}
		shown, err := admin.Handshake(ctx, pod.Status.PodIP, p.tls)
		if err != nil || !shown.PeerCertificates[0].Equal(wanted.Leaf) {
			return false
		}
	}
	return true
}
