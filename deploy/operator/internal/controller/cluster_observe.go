package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/chronik-stream/chronik/deploy/operator/internal/admin"
	"github.com/chronik-stream/chronik/deploy/operator/internal/api"
	"github.com/chronik-stream/chronik/deploy/operator/internal/plan"
)

// The annotations of a claim that make up its plan.Mark.
const (
	clusterIDAnnotation = "chronik.stream/cluster-id"
	brokerAnnotation    = "chronik.stream/broker"
	stageAnnotation     = "chronik.stream/stage"
)

// stuckAfter is how long a pod must not have been ready before the plan stops counting on it.
const stuckAfter = 2 * time.Minute

// observeKubernetes reads claims before pods, and observeCluster comes after both. So a broker that a ready pod has
// registered is always in the view.
func (p *pass) observeKubernetes(ctx context.Context) (err error) {
	c, o := p.c, &p.observed
	if err := p.load(ctx, clusterOwner(c), c.Name, &p.set); err != nil {
		return err
	}
	var claims corev1.PersistentVolumeClaimList
	if err := p.listOf(ctx, c, &claims); err != nil {
		return fmt.Errorf("list claims: %w", err)
	}
	p.pods, err = p.listPods(ctx, c)
	if err != nil {
		return err
	}
	o.Name, o.Formed = c.Name, c.Status.ClusterID != ""
	p.claims = map[int]*corev1.PersistentVolumeClaim{}
	for i := range claims.Items {
		if node := ordinal(claims.Items[i].Name, "data-"+c.Name+"-", ""); node >= 0 {
			p.claims[node] = &claims.Items[i]
		}
	}
	for _, node := range slices.Sorted(maps.Keys(p.claims)) {
		claim := claimState(node, p.claims[node], p.pods[node], p.now)
		claim.Inherited = p.claims[node].CreationTimestamp.Before(&c.CreationTimestamp)
		o.Claims, o.Formed = append(o.Claims, claim), o.Formed || claim.Mark.Stage != "" && !claim.Deleting
	}
	for _, node := range slices.Sorted(maps.Keys(p.pods)) {
		o.Pods = append(o.Pods, podState(node, p.pods[node], p.now))
	}
	if exists(&p.set) {
		o.Set = &plan.Set{Replicas: int(*p.set.Spec.Replicas), Deleting: p.set.DeletionTimestamp != nil}
		for _, template := range p.set.Spec.VolumeClaimTemplates {
			o.Set.VolumeBytes = template.Spec.Resources.Requests.Storage().Value()
		}
	}
	return p.observeServices(ctx)
}

// replicas is the number of pods that the StatefulSet has, or will be created with.
func (p *pass) replicas() int {
	if p.observed.Set != nil {
		return p.observed.Set.Replicas
	}
	return cmp.Or(p.observed.Size(), p.want.Founders())
}

func claimState(node int, claim *corev1.PersistentVolumeClaim, pod *corev1.Pod, now time.Time) plan.Claim {
	state := plan.Claim{
		Node: node, Bound: claim.Status.Phase == corev1.ClaimBound, Deleting: claim.DeletionTimestamp != nil,
		Requested: claim.Spec.Resources.Requests.Storage().Value(), Capacity: claim.Status.Capacity.Storage().Value(),
	}
	if broker, err := strconv.ParseInt(claim.Annotations[brokerAnnotation], 10, 32); err == nil {
		state.Mark = plan.Mark{
			Cluster: claim.Annotations[clusterIDAnnotation], Broker: int32(broker),
			Stage: plan.Stage(claim.Annotations[stageAnnotation]),
		}
	}
	for _, c := range claim.Status.Conditions {
		if c.Type == corev1.PersistentVolumeClaimControllerResizeError ||
			c.Type == corev1.PersistentVolumeClaimNodeResizeError {
			state.ResizeError = c.Message
		}
		// A pod that was created since then has had its restart.
		if c.Type == corev1.PersistentVolumeClaimFileSystemResizePending && c.Status == corev1.ConditionTrue &&
			pod != nil && pod.CreationTimestamp.Before(&c.LastTransitionTime) {
			state.ResizePending = now.Sub(c.LastTransitionTime.Time)
		}
	}
	return state
}

func podState(node int, pod *corev1.Pod, now time.Time) plan.Pod {
	state := plan.Pod{
		Node: node, Scheduled: pod.Spec.NodeName != "", Running: isRunning(pod), Ready: isReady(pod),
		Terminating: pod.DeletionTimestamp != nil,
	}
	if !state.Ready {
		since := cmp.Or(condition(pod, corev1.PodReady).LastTransitionTime, pod.CreationTimestamp)
		state.Stuck, state.Problem = now.Sub(since.Time) > stuckAfter, problem(pod)
	}
	return state
}

func condition(pod *corev1.Pod, kind corev1.PodConditionType) corev1.PodCondition {
	for _, c := range pod.Status.Conditions {
		if c.Type == kind {
			return c
		}
	}
	return corev1.PodCondition{}
}

func container(pod *corev1.Pod) corev1.ContainerStatus {
	for _, c := range pod.Status.ContainerStatuses {
		if c.Name == containerName {
			return c
		}
	}
	return corev1.ContainerStatus{}
}

func isReady(pod *corev1.Pod) bool {
	return condition(pod, corev1.PodReady).Status == corev1.ConditionTrue
}

func isRunning(pod *corev1.Pod) bool { return container(pod).State.Running != nil || isReady(pod) }

// problem says why a pod is not ready. It does not quote the pod's log, which reading a status must not give access to.
func problem(pod *corev1.Pod) string {
	if c := condition(pod, corev1.PodScheduled); c.Status == corev1.ConditionFalse {
		return "it cannot be scheduled: " + c.Message
	}
	c, logs := container(pod), pod.Name
	if inits := pod.Status.InitContainerStatuses; len(inits) > 0 && condition(pod, corev1.PodInitialized).Status != corev1.ConditionTrue {
		c, logs = inits[0], logs+" -c "+inits[0].Name // it has the same image, and so fails first if that is wrong
	}
	if exit := cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated); exit != nil && c.State.Running == nil {
		return fmt.Sprintf("it exited with code %d (%s); see kubectl logs %s", exit.ExitCode, exit.Reason, logs)
	}
	switch waiting := c.State.Waiting; {
	case waiting == nil, waiting.Reason == "ContainerCreating", waiting.Reason == "PodInitializing":
		return ""
	case strings.Contains(waiting.Reason, "Image"):
		return "image " + c.Image + " cannot be pulled"
	default:
		return waiting.Reason + ": " + waiting.Message
	}
}

// observeCluster gets the controller's view. Its absence is a state to plan for, not an error.
func (p *pass) observeCluster(ctx context.Context) (err error) {
	o := &p.observed
	p.tls, err = authority(p.ca.Data).operatorTLS(p.c, p.now)
	if err != nil {
		return err
	}
	p.conn, err = connect(ctx, p.c, p.pods, p.tls)
	if err == nil {
		o.Cluster, err = p.view(ctx)
	}
	if err != nil {
		o.Unreachable, o.NoQuorum = err.Error(), errors.Is(err, errNoController)
		return nil
	}
	p.markMissedZones()
	unready := slices.ContainsFunc(o.Pods, func(pod plan.Pod) bool { return !pod.Ready })
	if o.Formed || !unready && len(o.Pods) >= p.replicas() {
		if was := p.c.Status.ClusterID; was != "" && was != o.Cluster.ID {
			p.events.Eventf(p.c, nil, corev1.EventTypeWarning, "NewCluster", "Observe",
				"The nodes have lost the data of cluster %s, and formed cluster %s", was, o.Cluster.ID)
		}
		// The next pass is the first to act on it, after it has changed the ConfigMap.
		p.c.Status.ClusterID = o.Cluster.ID
	}
	return nil
}

func (p *pass) view(ctx context.Context) (*plan.Cluster, error) {
	a := authority(p.ca.Data)
	logins := []admin.Login{a.operatorLogin(), {User: adminUser, Password: string(p.admin.Data["password"])}}
	credentials, err := p.conn.Credentials(ctx, logins[0].User, logins[1].User)
	for _, login := range logins {
		if err == nil {
			err = p.conn.SetPassword(ctx, login, credentials[login.User], a[saltKey])
		}
	}
	if err != nil {
		return nil, err
	}
	p.state, err = p.conn.State(ctx, logins[0])
	if err != nil {
		return nil, err
	}
	if p.state.Node != p.state.Controller {
		return nil, errors.New("the controller is moving")
	}
	view := clusterState(p.c, &p.state)
	view.Level, view.SupportedLevel, err = p.conn.Levels(ctx)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(p.observed.Claims, func(c plan.Claim) bool { return c.Mark.Stage == plan.Joining }) {
		topics, _, err := p.conn.Topics(ctx)
		if err != nil {
			return nil, err
		}
		for _, name := range slices.Sorted(maps.Keys(topics)) {
			view.Partitions = append(view.Partitions, topics[name].Partitions...)
		}
	}
	return view, nil
}

func clusterState(c *api.ChronikCluster, s *admin.State) *plan.Cluster {
	view := &plan.Cluster{
		ID: s.ClusterID, Controller: s.Controller, QuorumSafe: s.Votes.Safe,
		Offline: s.Counts.Offline, Incomplete: s.Counts.Incomplete,
	}
	lagging := map[int32]bool{}
	for _, p := range s.UnderReplicated {
		for _, id := range p.Replicas {
			lagging[id] = lagging[id] || !slices.Contains(p.ISR, id) && !slices.Contains(p.Adding, id)
		}
	}
	for _, b := range s.Brokers {
		view.Brokers = append(view.Brokers, plan.Broker{
			ID: b.ID, Node: ordinal(b.PeerAddress, c.Name+"-", fmt.Sprint(".", serviceHost(c), ":", admin.PeerPort)),
			Epoch: b.Epoch, Rack: b.Rack, Active: b.State == "active",
			Fenced: b.State == "fenced", Draining: b.Draining,
			Lagging: lagging[b.ID], Leaders: b.Leaders, Replicas: b.Replicas, Needed: b.Needed,
		})
	}
	for _, r := range s.Reassignments {
		view.Reassignments = append(view.Reassignments,
			plan.Reassignment{Topic: path.Join(r.Tenant, r.Topic), Number: r.Partition, Adding: r.Adding})
	}
	return view
}
