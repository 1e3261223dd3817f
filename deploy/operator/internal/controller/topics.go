package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/chronik-stream/chronik/deploy/operator/internal/admin"
	"github.com/chronik-stream/chronik/deploy/operator/internal/api"
	"github.com/chronik-stream/chronik/deploy/operator/internal/plan"
)

const topicFinalizer = "chronik.stream/delete-topic"

// topicPass is one reconciliation of all ChronikTopics of a cluster.
type topicPass struct {
	*kube
	*session
	unavailable error // if set, there is no session

	topics      map[string]admin.Topic
	brokers     []plan.Broker
	configs     map[string]map[string]string
	reassigning map[string]bool
}

func (k *kube) reconcileTopics(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, passLimit)
	defer cancel()
	var list api.ChronikTopicList
	if err := k.cached.List(ctx, &list, client.InNamespace(req.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return reconcile.Result{}, err
	}
	resources := slices.DeleteFunc(list.Items, func(r api.ChronikTopic) bool { return r.Spec.Cluster != req.Name })
	if len(resources) == 0 {
		return reconcile.Result{}, nil
	}
	// Of several resources for one topic, the first manages it.
	slices.SortFunc(resources, func(a, b api.ChronikTopic) int {
		return cmp.Or(-cmp.Compare(a.Status.TopicID, b.Status.TopicID),
			a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
	c, err := k.findCluster(ctx, req.NamespacedName)
	if err != nil {
		return reconcile.Result{}, err
	}
	p := &topicPass{kube: k}
	p.session, p.unavailable = k.open(ctx, c, req.Name)
	if p.unavailable == nil {
		defer p.Close()
		if err := p.observe(ctx, resources); err != nil {
			log.FromContext(ctx).Info("failed to read the topics", "err", err)
			p.unavailable = pending("ChronikCluster " + req.Name + " to be available")
		}
	}
	poll, managers := pollDrift, map[string]string{}
	for i := range resources {
		r := api.Clone(&resources[i]) // the cache shares its objects
		manager := cmp.Or(managers[r.TopicName()], r.Name)
		managers[r.TopicName()] = manager
		poll = min(poll, retryAfter(p.reconcile(ctx, r, manager, c)))
	}
	return reconcile.Result{RequeueAfter: poll}, nil
}

// retryAfter returns when to look at a topic or user again.
func retryAfter(err error) time.Duration {
	rejected, isRejection := errors.AsType[*admin.Error](err)
	if _, isBlocked := errors.AsType[blocked](err); err == nil || isBlocked || isRejection && !rejected.Code.Retriable {
		return pollDrift
	}
	if apierrors.IsConflict(err) {
		return pollBusy
	}
	return pollStalled
}

func (p *topicPass) observe(ctx context.Context, resources []api.ChronikTopic) (err error) {
	// A reassignment that ends between two requests would look like a wrong replication factor. The lists before and
	// after the topics cover it.
	p.reassigning, err = p.Reassigning(ctx)
	if err != nil {
		return err
	}
	p.topics, p.brokers, err = p.Topics(ctx)
	if err != nil {
		return err
	}
	after, err := p.Reassigning(ctx)
	if err != nil {
		return err
	}
	for name, resized := range after {
		p.reassigning[name] = resized
	}
	keys := map[string][]string{}
	for _, r := range resources {
		name := r.TopicName()
		if _, ok := p.topics[name]; ok {
			keys[name] = append(keys[name], mirrorSourceKey, mirrorKeepKey)
			keys[name] = append(keys[name], withKeys(r.Status.Configs, texts(r.Spec.Config))...)
		}
	}
	p.configs, err = p.TopicConfigs(ctx, keys)
	return err
}

func texts(config map[string]api.Value) map[string]string {
	all := make(map[string]string, len(config))
	for key, value := range config {
		all[key] = string(value)
	}
	return all
}

// reconcile handles one resource, and returns the condition that the resource is waiting for.
func (p *topicPass) reconcile(ctx context.Context, r *api.ChronikTopic, manager string, c *api.ChronikCluster) error {
	finalizes, deleted := plan.Finalizes(r.Spec.OnDelete == "delete", c != nil), r.DeletionTimestamp != nil
	var err error
	if deleted && finalizes && controllerutil.ContainsFinalizer(r, topicFinalizer) {
		err = p.delete(ctx, r, c)
	}
	if err == nil {
		if err := p.setFinalizer(ctx, r, finalizes && !deleted); err != nil || deleted {
			return client.IgnoreNotFound(err)
		}
	}
	before := api.Clone(&r.Status)
	switch {
	case deleted:
	case p.unavailable != nil && hasStarted(c) && upToDate(&r.Status.Progress, r.Generation):
		return p.unavailable // an outage does not rewrite every topic
	case p.unavailable != nil:
		err = p.unavailable
	case manager != r.Name:
		err = blocked("ChronikTopic " + manager + " to be deleted: it manages the same topic")
	default:
		err = p.apply(ctx, r)
	}
	if apierrors.IsConflict(err) {
		return err
	}
	reason, waitingFor := explain(err)
	report(&r.Status.Progress, r.Generation, reason, waitingFor)
	if !equality.Semantic.DeepEqual(before, &r.Status) {
		return cmp.Or(client.IgnoreNotFound(p.Status().Update(ctx, r)), err)
	}
	return err
}

func (p *topicPass) setFinalizer(ctx context.Context, r *api.ChronikTopic, wanted bool) error {
	if controllerutil.ContainsFinalizer(r, topicFinalizer) == wanted {
		return nil
	}
	return p.patch(ctx, r, func() {
		if wanted {
			controllerutil.AddFinalizer(r, topicFinalizer)
		} else {
			controllerutil.RemoveFinalizer(r, topicFinalizer)
		}
	})
}

// manages reports whether a resource has created or adopted a topic.
func manages(r *api.ChronikTopic, topic admin.Topic) bool {
	return r.Status.Creating || r.Status.TopicID == topic.ID.String()
}

func (p *topicPass) delete(ctx context.Context, r *api.ChronikTopic, c *api.ChronikCluster) error {
	if !plan.Deletes(r.DeletionTimestamp.Time, c.CreationTimestamp.Time) {
		log.FromContext(ctx).Info("keeping a topic whose resource was deleted before the ChronikCluster was created", "topic", r.TopicName())
		return nil
	}
	if r.Status.TopicID == "" && !r.Status.Creating {
		return nil
	}
	if p.unavailable != nil {
		return p.unavailable
	}
	topic, ok := p.topics[r.TopicName()]
	if !ok || !manages(r, topic) {
		return nil
	}
	if err := p.DeleteTopic(ctx, topic.ID); err != nil {
		return err
	}
	log.FromContext(ctx).Info("deleted a topic", "topic", r.TopicName())
	return nil
}

func (p *topicPass) apply(ctx context.Context, r *api.ChronikTopic) error {
	name, s := r.TopicName(), &r.Status
	topic, ok := p.topics[name]
	if ok {
		s.MirrorSource = p.configs[name][mirrorSourceKey]
	}
	switch {
	case !ok && s.MirrorSource != "": // an ordinary topic would block `chronik mirror add`, and accept writes
		return blocked(fmt.Sprintf("`chronik mirror add` to create topic %s again: it was a mirror topic of source %s. "+
			"For an ordinary topic, delete this resource and create it again", name, s.MirrorSource))
	case !ok:
		return p.create(ctx, r)
	case !manages(r, topic) && !r.Spec.Adopt:
		return blocked("spec.adopt to be true: topic " + name + " exists, and this resource did not create it")
	}
	s.Creating, s.TopicID, s.Partitions = false, topic.ID.String(), len(topic.Partitions)

	wanted := texts(r.Spec.Config)
	have := map[string]string{}
	for _, key := range withKeys(s.Configs, wanted) {
		if value, ok := p.configs[name][key]; ok {
			have[key] = value
		}
	}
	change := difference(have, wanted, !upToDate(&s.Progress, r.Generation))
	if err := yieldToMirror(p.configs[name], change, s.Partitions, r.Spec.Partitions); err != nil {
		return err
	}
	if len(change) > 0 {
		if err := p.AlterTopicConfigs(ctx, name, change); err != nil {
			return err
		}
		log.FromContext(ctx).Info("changed the configs of a topic", "topic", name)
	}
	s.Configs = withKeys(nil, wanted)

	switch want := r.Spec.Partitions; {
	case want > s.Partitions:
		if err := p.AddPartitions(ctx, name, want); err != nil {
			return err
		}
		s.Partitions = want
	case want != 0 && want < s.Partitions:
		return blocked(fmt.Sprintf("spec.partitions to be %d or more: partitions cannot be removed", s.Partitions))
	}
	return p.replicate(ctx, r, topic)
}

// create records its intent first, so that after a crash the operator still knows that it owns the topic.
func (p *topicPass) create(ctx context.Context, r *api.ChronikTopic) error {
	topic := admin.NewTopic{
		Name: r.TopicName(), Partitions: r.Spec.Partitions, Replicas: r.Spec.Replicas, Config: texts(r.Spec.Config),
	}
	if _, _, _, err := p.CreateTopic(ctx, topic, true); errors.Is(err, kerr.TopicAlreadyExists) {
		return pending("the topic's metadata")
	} else if err != nil {
		return err
	}
	r.Status.Creating, r.Status.TopicID, r.Status.Configs = true, "", withKeys(nil, topic.Config)
	report(&r.Status.Progress, r.Generation, "Pending", "the topic to be created")
	if err := p.Status().Update(ctx, r); err != nil {
		return err
	}
	id, partitions, replicas, err := p.CreateTopic(ctx, topic, false)
	if rejected, ok := errors.AsType[*admin.Error](err); ok && !rejected.Code.Retriable {
		r.Status.Creating = false
	}
	if err != nil {
		return err
	}
	log.FromContext(ctx).Info("created a topic", "topic", topic.Name)
	r.Status.Creating, r.Status.TopicID = false, id.String()
	r.Status.Partitions, r.Status.Replicas = partitions, replicas
	return nil
}

func (p *topicPass) replicate(ctx context.Context, r *api.ChronikTopic, topic admin.Topic) error {
	want := r.Spec.Replicas
	if resized, moving := p.reassigning[r.TopicName()]; moving {
		if want != 0 && (resized || want != r.Status.Replicas) {
			return pending("partition reassignments to finish")
		}
		return nil
	}
	differs := false
	for _, partition := range topic.Partitions {
		r.Status.Replicas, differs = len(partition.Replicas), differs || want != 0 && len(partition.Replicas) != want
	}
	switch {
	case !differs:
		return nil
	case want > len(p.brokers):
		return pending(fmt.Sprintf("%d brokers to be up, one for each replica", want))
	}
	if err := p.Reassign(ctx, plan.SetReplicationFactor(topic.Partitions, p.brokers, want)); err != nil {
		return err
	}
	return pending("partition reassignments to finish")
}

// difference returns the change that turns have into wanted. A broker may report a value in another spelling than it was
// given, so a different value is changed only if exact is set; otherwise the same change would be repeated forever.
func difference(have, wanted map[string]string, exact bool) admin.ConfigChange {
	change := admin.ConfigChange{}
	for key, value := range wanted {
		if old, ok := have[key]; !ok || old != value && (exact || normal(old) != normal(value)) {
			change[key] = &value
		}
	}
	for key := range have {
		if _, ok := wanted[key]; !ok {
			change[key] = nil
		}
	}
	return change
}

func normal(value string) string {
	value = strings.ToLower(strings.ReplaceAll(value, " ", ""))
	if number, err := strconv.ParseFloat(value, 64); err == nil {
		return strconv.FormatFloat(number, 'g', -1, 64)
	}
	return value
}
