package controller

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/chronik-stream/chronik/deploy/operator/internal/aclpattern"
	"github.com/chronik-stream/chronik/deploy/operator/internal/admin"
	"github.com/chronik-stream/chronik/deploy/operator/internal/api"
)

// ledger lists the users that the operator manages, by their names in ACLs and quotas. It is kept in the ConfigMap
// NAME-users, and a user is entered before it is created. So a deleted resource is noticed without a finalizer, even if
// the operator was not running then.
type ledger map[string]ledgerEntry

type ledgerEntry struct {
	Resource string `json:"resource"`
	Revoke   bool   `json:"revoke"`
}

const ledgerKey = "users.json"

// userPass is one reconciliation of all ChronikUsers of a cluster.
type userPass struct {
	*kube
	*session

	stored      corev1.ConfigMap
	ledger      ledger
	secrets     map[string]*corev1.Secret
	credentials map[string]admin.Credentials
	acls        map[string][]admin.ACL
	quotas      map[string]admin.Quota
}

func subject(r *api.ChronikUser) string {
	if r.Spec.Auth == "certificate" {
		return "CN=" + r.UserName()
	}
	return r.UserName()
}

func (k *kube) reconcileUsers(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, passLimit)
	defer cancel()
	var list api.ChronikUserList
	if err := k.cached.List(ctx, &list, client.InNamespace(req.Namespace)); err != nil {
		return reconcile.Result{}, err
	}
	resources := slices.DeleteFunc(list.Items, func(r api.ChronikUser) bool {
		return r.Spec.Cluster != req.Name || r.DeletionTimestamp != nil
	})
	slices.SortFunc(resources, func(a, b api.ChronikUser) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
	c, err := k.findCluster(ctx, req.NamespacedName)
	if err != nil {
		return reconcile.Result{}, err
	}
	p := &userPass{kube: k, ledger: ledger{}}
	var failed error
	if c != nil {
		failed = p.readLedger(ctx, c)
	}
	if len(resources) == 0 && len(p.ledger) == 0 && failed == nil {
		return reconcile.Result{}, nil
	}
	if failed == nil {
		p.session, failed = k.open(ctx, c, req.Name)
	}
	var rejected map[string]error
	if failed == nil {
		defer p.Close()
		rejected, failed = p.prepare(ctx, resources)
	}
	poll := retryAfter(failed)
	for i := range resources {
		r := &resources[i]
		if apierrors.IsConflict(failed) || failed != nil && hasStarted(c) && upToDate(&r.Status.Progress, r.Generation) {
			continue // an outage does not rewrite every user
		}
		before, err := api.Clone(&r.Status), cmp.Or(failed, rejected[r.Name])
		if err == nil {
			err = p.apply(ctx, r)
		}
		reason, waitingFor := explain(err)
		report(&r.Status.Progress, r.Generation, reason, waitingFor)
		if !apierrors.IsConflict(err) && !equality.Semantic.DeepEqual(before, &r.Status) {
			err = cmp.Or(client.IgnoreNotFound(k.Status().Update(ctx, r)), err)
		}
		poll = min(poll, retryAfter(err))
	}
	return reconcile.Result{RequeueAfter: poll}, nil
}

func (p *userPass) readLedger(ctx context.Context, c *api.ChronikCluster) error {
	if err := p.load(ctx, dataOwner(c), c.Name+"-users", &p.stored); err != nil || !exists(&p.stored) {
		return err
	}
	if err := json.Unmarshal([]byte(p.stored.Data[ledgerKey]), &p.ledger); err != nil || p.ledger == nil {
		return blocked("ConfigMap " + p.stored.Name + " to be repaired or deleted: " + ledgerKey + " is malformed")
	}
	return nil
}

// prepare reads the cluster, revokes the users of deleted resources, and enters new ones in the ledger. It returns why
// some resources may not manage their user.
func (p *userPass) prepare(ctx context.Context, resources []api.ChronikUser) (rejected map[string]error, err error) {
	if err := p.observe(ctx, resources); err != nil {
		return nil, err
	}
	managers := map[string]string{}
	for i := range resources {
		r := &resources[i]
		if p.ledger[subject(r)].Resource == r.Name {
			managers[subject(r)] = r.Name
		}
	}
	for name, entry := range p.ledger {
		if managers[name] != "" {
			continue
		}
		if entry.Revoke {
			if err := p.revoke(ctx, name); err != nil {
				log.FromContext(ctx).Error(err, "failed to revoke a user; will retry", "user", name)
				return nil, err
			}
		}
		delete(p.ledger, name)
	}
	rejected = map[string]error{}
	for i := range resources {
		r := &resources[i]
		switch name := subject(r); {
		case managers[name] == r.Name:
		case managers[name] != "":
			rejected[r.Name] = blocked("ChronikUser " + managers[name] + " to be deleted: it manages the same user")
		case !r.Spec.Adopt && len(p.credentials[name])+len(p.acls["User:"+name])+len(p.quotas[name]) > 0:
			rejected[r.Name] = blocked("spec.adopt to be true: user " + name + " exists already")
		default:
			_, rejected[r.Name] = p.secret(ctx, r)
		}
		if rejected[r.Name] == nil {
			managers[subject(r)], p.ledger[subject(r)] = r.Name, ledgerEntry{r.Name, r.Spec.OnDelete == "revoke"}
		}
	}
	encoded, err := json.MarshalIndent(p.ledger, "", " ")
	if err != nil {
		return nil, err
	}
	return rejected, p.save(ctx, dataOwner(p.cluster), &p.stored, func() {
		p.stored.Data = map[string]string{ledgerKey: string(encoded)}
	})
}

func (p *userPass) observe(ctx context.Context, resources []api.ChronikUser) (err error) {
	c := p.cluster
	var secrets corev1.SecretList
	if err := p.listOf(ctx, c, &secrets); err != nil {
		return fmt.Errorf("list secrets: %w", err)
	}
	p.secrets = map[string]*corev1.Secret{}
	for i := range secrets.Items {
		p.secrets[secrets.Items[i].Name] = &secrets.Items[i]
	}
	names := slices.Collect(maps.Keys(p.ledger))
	for i := range resources {
		names = append(names, subject(&resources[i]))
	}
	slices.Sort(names)
	p.credentials, err = p.Credentials(ctx, slices.Compact(names)...)
	if err != nil {
		return err
	}
	p.acls, err = p.ACLs(ctx)
	if err != nil {
		return err
	}
	p.quotas, err = p.Quotas(ctx)
	return err
}

func (p *userPass) revoke(ctx context.Context, name string) error {
	err := cmp.Or(
		p.DeleteCredentials(ctx, name, p.credentials[name]),
		p.SetACLs(ctx, "User:"+name, p.acls["User:"+name], nil),
		p.SetQuota(ctx, name, p.quotas[name], nil),
	)
	if err == nil {
		delete(p.credentials, name)
		delete(p.acls, "User:"+name)
		delete(p.quotas, name)
		log.FromContext(ctx).Info("revoked a user", "user", name)
	}
	return err
}

// secret returns a resource's Secret, which may not exist yet.
func (p *userPass) secret(ctx context.Context, r *api.ChronikUser) (*corev1.Secret, error) {
	if secret := p.secrets[r.Name]; secret != nil {
		return secret, userOwner(r).check(secret)
	}
	secret := &corev1.Secret{}
	return secret, p.load(ctx, userOwner(r), r.Name, secret)
}

// apply sets the permissions before the password, so that a client never authenticates without them.
func (p *userPass) apply(ctx context.Context, r *api.ChronikUser) error {
	name, certificate := subject(r), r.Spec.Auth == "certificate"
	err := cmp.Or(
		p.SetACLs(ctx, "User:"+name, p.acls["User:"+name], acls(r.Spec.ACLs)),
		p.SetQuota(ctx, name, p.quotas[name], quota(r.Spec.Quotas)),
	)
	if err != nil {
		return err
	}
	secret, err := p.secret(ctx, r)
	if err != nil {
		return err
	}
	err = p.saveSecret(ctx, userOwner(r), secret, func(data map[string][]byte) error {
		return p.authority.renewClient(data, p.cluster, r.UserName(), certificate, time.Now())
	})
	if err != nil {
		return err
	}
	r.Status.Principal, r.Status.Secret = "User:"+name, secret.Name
	if certificate {
		return nil
	}
	login := admin.Login{User: name, Password: string(secret.Data["password"])}
	return p.SetPassword(ctx, login, p.credentials[name], p.authority[saltKey])
}

// acls expands the ACLs of a spec. The schema admits only names that franz-go parses.
func acls(rules []api.ACL) (all []admin.ACL) {
	for _, rule := range rules {
		pattern := aclpattern.Parse(rule.Name)
		a := admin.ACL{Name: pattern.Name, Host: rule.Host, Pattern: kmsg.ACLResourcePatternTypeLiteral}
		a.Resource, _ = kmsg.ParseACLResourceType(rule.Resource)
		a.Permission, _ = kmsg.ParseACLPermissionType(rule.Permission)
		if rule.Pattern == "prefix" || pattern.Prefixed {
			a.Pattern = kmsg.ACLResourcePatternTypePrefixed
		}
		if a.Resource == kmsg.ACLResourceTypeCluster {
			a.Name = "kafka-cluster"
		}
		for _, operation := range rule.Operations {
			a.Operation, _ = kmsg.ParseACLOperation(operation)
			if !slices.Contains(all, a) {
				all = append(all, a)
			}
		}
	}
	return all
}

func quota(q api.Quotas) admin.Quota {
	limits := admin.Quota{
		"producer_byte_rate": float64(q.ProducerByteRate), "consumer_byte_rate": float64(q.ConsumerByteRate),
		"request_percentage":       float64(q.RequestPercentage),
		"controller_mutation_rate": float64(q.ControllerMutationRate),
	}
	maps.DeleteFunc(limits, func(_ string, limit float64) bool { return limit == 0 })
	return limits
}
