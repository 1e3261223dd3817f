package controller

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/chronik-stream/chronik/deploy/operator/internal/api"
	"github.com/chronik-stream/chronik/deploy/operator/internal/plan"
)

// report writes the result of a pass into the cluster's status.
func (p *pass) report(action plan.Action, err error) {
	s, phase, waitingFor := &p.c.Status, action.Phase, action.WaitingFor
	if err != nil {
		var reason string
		reason, waitingFor = explain(err)
		switch {
		case reason == "Blocked":
			phase = plan.Blocked
		case phase == "" || phase == plan.Ready:
			phase = plan.Degraded
		}
	}
	// After the last pod of a roll is evicted, only the previous phase distinguishes that from a failure.
	switch was := plan.Phase(s.Phase); was {
	case plan.Creating, plan.Scaling, plan.Rebalancing, plan.Rolling, plan.Resizing, plan.Upgrading, plan.Repairing:
		stuck := false
		for _, pod := range p.observed.Pods {
			stuck = stuck || pod.Stuck
		}
		if phase == plan.Degraded && !stuck {
			phase = was
		}
	}
	waitingFor = tidy(waitingFor)
	if waitingFor != s.WaitingFor && (phase == plan.Blocked || phase == plan.Degraded) {
		p.events.Eventf(p.c, nil, corev1.EventTypeWarning, string(phase), "Wait", "Waiting for %s", waitingFor)
	}
	s.Phase, s.BootstrapServers = string(phase), bootstrapServers(p.c)
	report(&s.Progress, p.c.Generation, s.Phase, waitingFor)
	if p.tls != nil { // the pass got as far as the cluster
		p.reportNodes()
		p.reportCluster()
	}
}

func (p *pass) reportNodes() {
	s, o := &p.c.Status, &p.observed
	s.Nodes, s.Listeners, s.ReadyNodes = nil, nil, 0
	for _, pod := range o.Pods {
		node := api.NodeStatus{Pod: podName(p.c, pod.Node)}
		if claim := o.Claim(pod.Node); claim != nil {
			node.Broker = claim.Mark.Broker
		}
		if b := o.Broker(pod.Node); b != nil {
			node.Broker, node.Settled = b.ID, pod.Ready && !pod.Terminating && b.Active && !b.Lagging
		}
		s.Nodes = append(s.Nodes, node)
		if pod.Ready && !pod.Terminating {
			s.ReadyNodes++
		}
	}
	for _, l := range p.c.Spec.Listeners {
		var servers []string
		for _, a := range p.addresses {
			if a.listener.Name == l.Name && a.known && a.node < 3 { // scaling never removes these
				servers = append(servers, a.String())
			}
		}
		s.Listeners = append(s.Listeners, api.ListenerStatus{
			Name: l.Name, BootstrapServers: strings.Join(servers, ","),
		})
	}
	var largest int64
	for _, claim := range o.Claims {
		if claim.Bound && claim.Node < p.replicas() {
			largest = max(largest, min(claim.Requested, claim.Capacity)) // an expansion can still fail
		}
	}
	s.VolumeSize = resource.NewQuantity(largest, p.c.Spec.Storage.Size.Format).String()
}

func (p *pass) reportCluster() {
	s, view := &p.c.Status, p.observed.Cluster
	switch {
	case view == nil:
		setCondition(&s.Progress, "Available", false, "Unreachable", tidy(p.observed.Unreachable))
		return
	case view.Offline > 0:
		setCondition(&s.Progress, "Available", false, "PartitionsOffline",
			fmt.Sprintf("%d partitions have no leader", view.Offline))
	default:
		setCondition(&s.Progress, "Available", true, "Serving", "")
	}
	s.FeatureLevel = view.Level
	if view.SupportedLevel > view.Level {
		setCondition(&s.Progress, "UpgradePending", true, "FeatureLevelBehind", fmt.Sprintf(
			"This release supports feature level %d. With spec.upgrade: auto it is raised, which cannot be undone",
			view.SupportedLevel))
	} else {
		setCondition(&s.Progress, "UpgradePending", false, "Current", "")
	}
}
