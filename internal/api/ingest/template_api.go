package ingest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/internal/service/alias"
	"github.com/chronik-stream/chronik/internal/service/notify"
	"github.com/chronik-stream/chronik/raftmeta"
)

// kind is one of the name spaces of templates and policies.
type kind struct {
	prefix string // of the names in the metadata
	noun   string // in errors and the audit log
	read   func(*request) (*template, error)
	// describe returns the response to GET.
	describe func(names []string, found map[string]*template) object
}

var (
	indexTemplates  = &kind{"index/", "index template", (*request).readIndexTemplate, describeComposable}
	legacyTemplates = &kind{"legacy/", "legacy template", (*request).readIndexTemplate, describeLegacy}
	components      = &kind{"component/", "component template", (*request).readTemplate, describeComponents}
	policies        = &kind{admin.PolicyPrefix, "lifecycle policy", (*request).readPolicy, describePolicies}
)

// maxTemplates bounds the templates and policies of a tenant, which are all read when it creates a topic.
const maxTemplates = 1000

func (k *kind) key(tenant, name string) raftmeta.ConfigKey {
	return raftmeta.ConfigKey{Type: raftmeta.SearchResource, Tenant: tenant, Name: k.prefix + name}
}

// stored returns the values of a template or a policy, which may be built in, or nil.
func (k *kind) stored(img *raftmeta.Image, tenant, name string) map[string]string {
	if k == policies {
		return admin.PolicyOf(img, tenant, name)
	}
	return img.ConfigOf(k.key(tenant, name))
}

// names lists those of a tenant in order.
func (k *kind) names(img *raftmeta.Image, tenant string) (names []string) {
	for _, stored := range img.ConfigNames(tenant, raftmeta.SearchResource) {
		if name, ok := strings.CutPrefix(stored, k.prefix); ok {
			names = append(names, name)
		}
	}
	return names
}

func (k *kind) serve(h *handler, ctx context.Context, q *request) (reply, error) {
	if !q.writes() {
		return k.get(h, q)
	}
	e := audit.Entry{
		Tenant: q.who.Tenant, Principal: q.who.Principal, Address: q.who.Address,
		Act: "PutTemplate", Resource: k.noun + " " + q.name, Outcome: "ok",
	}
	if q.method == http.MethodDelete {
		e.Act = "DeleteTemplate"
	}
	err := k.change(h, ctx, q, &e)
	if err != nil {
		e.Outcome = fmt.Sprintf("%.500s", err)
	}
	h.Audit.Note(e)
	if err != nil {
		return reply{}, err
	}
	return q.respond(object{"acknowledged": true})
}

// change stores or deletes a template. A template decides the configs of topics that other users create, so it takes
// the permission to create any topic.
func (k *kind) change(h *handler, ctx context.Context, q *request, e *audit.Entry) error {
	if !q.may.May(acl.Create, acl.Cluster, acl.TheCluster) {
		return forbidden("not authorized: this needs the CREATE permission on the cluster")
	}
	if err := q.accept("create", "cause"); err != nil {
		return err
	}
	if len(q.name) >= maxName || strings.ContainsAny(q.name, `*,/\?[`) {
		return invalid("[%.100s] is not a valid name: it is too long, or has one of * , / \\ ? [", q.name)
	}
	if err := h.Meta.CatchUp(ctx); err != nil {
		return unavailable("the metadata cannot be changed now: %v", err)
	}
	img, key := h.Meta.Image(), k.key(q.who.Tenant, q.name)
	cmd := &raftmeta.SetConfig{Type: key.Type, Name: key.Name, Tenant: key.Tenant}
	cmd.Change.Replace = true
	switch exists := img.ConfigOf(key) != nil; {
	case q.method == http.MethodDelete && !exists && k.stored(img, key.Tenant, q.name) != nil:
		return invalid("%s [%s] is built in, and cannot be deleted", k.noun, q.name)
	case q.method == http.MethodDelete && !exists:
		return k.missing(q.name)
	case q.method == http.MethodDelete:
		for name, t := range loadTemplates(img, key.Tenant) {
			if k == components && slices.Contains(t.components, q.name) && !slices.Contains(t.optional, q.name) {
				return invalid("component template [%s] is still used by [%s]", q.name, strings.TrimPrefix(name, indexTemplates.prefix))
			}
		}
		return h.propose(ctx, cmd)
	case exists && q.flag("create"):
		return invalid("%s [%s] already exists", k.noun, q.name)
	case !exists && countTemplates(img, key.Tenant) >= maxTemplates:
		return invalid("there are %d templates and policies already: delete some", maxTemplates)
	}
	t, err := k.read(q)
	if err != nil {
		return err
	}
	for _, name := range t.components {
		if img.ConfigOf(components.key(key.Tenant, name)) == nil && !slices.Contains(t.optional, name) {
			return invalid("[composed_of] names the component template [%s], which does not exist", name)
		}
	}
	if _, err := q.mappingOf(t.withComponents(img, key.Tenant)); err != nil {
		return err
	}
	values := t.values()
	if k == policies {
		values = t.policyValues(k.stored(img, key.Tenant, q.name))
	}
	var changes []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		cmd.Change.Ops = append(cmd.Change.Ops, raftmeta.ConfigOp{Key: name, Value: values[name]})
		changes = append(changes, fmt.Sprintf("%s=%.500s", name, values[name]))
	}
	e.Change = strings.Join(changes, ", ")
	if k != policies {
		return h.propose(ctx, cmd)
	}
	if err := h.checkPolicy(q, values); err != nil {
		return err
	}
	if err := h.propose(ctx, cmd); err != nil {
		return err
	}
	return h.applyPolicy(ctx, q)
}

// countTemplates leaves out the saved searches, their alerts and the aliases, which have the same resource type.
func countTemplates(img *raftmeta.Image, tenant string) int {
	isOther := func(name string) bool {
		return strings.HasPrefix(name, "search/") || strings.HasPrefix(name, notify.ConfigPrefix) || name == alias.ConfigName
	}
	return len(slices.DeleteFunc(img.ConfigNames(tenant, raftmeta.SearchResource), isOther))
}

func (h *handler) propose(ctx context.Context, cmd raftmeta.Command) error {
	_, err := h.Meta.Propose(ctx, cmd)
	return proposalFailure(err)
}

// proposalFailure returns nil for nil.
func proposalFailure(err error) error {
	switch {
	case errors.Is(err, raftmeta.ErrLimitExceeded), errors.Is(err, raftmeta.ErrTooLarge):
		return invalid("%v", err)
	case errors.Is(err, raftmeta.ErrDiskFull):
		return unavailable("%v", err)
	case err != nil:
		return unavailable("the change may not have been stored: %v", err)
	}
	return nil
}

func (q *request) readIndexTemplate() (*template, error) {
	t, err := q.readTemplate()
	if err == nil && len(t.patterns) == 0 {
		return nil, invalid("[index_patterns] is missing")
	}
	if err == nil {
		t.dataStream = cmp.Or(t.dataStream, "false")
	}
	return t, err
}

func (k *kind) missing(name string) error {
	return fail(http.StatusNotFound, "resource_not_found_exception", "%s [%s] not found", k.noun, name)
}

// maySeeTemplates allows every writer, because shippers look for their template before they send anything.
func (q *request) maySeeTemplates() error {
	if !q.mayWriteSome() && !q.may.Has(acl.Create, acl.Cluster, acl.TheCluster) &&
		!q.may.May(acl.Describe, acl.Cluster, acl.TheCluster) {
		return forbidden("not authorized: this needs WRITE on a topic, or CREATE or DESCRIBE on the cluster")
	}
	return nil
}

// catTemplates lists the names of the matching templates, as JSON. Filebeat 7 does not connect without it.
func (h *handler) catTemplates(_ context.Context, q *request) (reply, error) {
	if err := q.maySeeTemplates(); err != nil {
		return reply{}, err
	}
	patterns, err := q.names()
	if err := errors.Join(err, q.accept("local", "format", "v")); err != nil {
		return reply{}, err
	}
	rows, img := []object{}, h.Meta.Image()
	for _, name := range slices.Concat(legacyTemplates.names(img, q.who.Tenant), indexTemplates.names(img, q.who.Tenant)) {
		if matchesAny(patterns, name) {
			rows = append(rows, object{"name": name})
		}
	}
	body, err := json.Marshal(rows)
	return reply{status: http.StatusOK, body: body}, err
}

func (k *kind) get(h *handler, q *request) (reply, error) {
	if err := q.maySeeTemplates(); err != nil {
		return reply{}, err
	}
	patterns, err := q.names()
	if err := errors.Join(err, q.accept("local")); err != nil {
		return reply{}, err
	}
	img, found := h.Meta.Image(), map[string]*template{}
	names := slices.DeleteFunc(k.names(img, q.who.Tenant), func(name string) bool { return !matchesAny(patterns, name) })
	for _, name := range patterns { // a built-in policy is shown only by its name
		if !slices.Contains(names, name) && k.stored(img, q.who.Tenant, name) != nil {
			names = append(names, name)
		}
	}
	if len(names) == 0 && q.name != "" {
		return reply{}, k.missing(q.name)
	}
	for _, name := range names {
		values := k.stored(img, q.who.Tenant, name)
		if err := q.memory.Add(describedCost + 4*int64(len(values["patterns"])+len(values["meta"])) + mappingByteCost*int64(len(values["fields"]))); err != nil {
			return reply{}, err
		}
		found[name] = templateOf(values)
	}
	return q.respond(k.describe(names, found))
}

func (t *template) settings() object {
	index := object{}
	if t.partitions > 0 {
		index["number_of_shards"] = strconv.Itoa(t.partitions)
	}
	lifecycle := object{}
	if t.policy != "" {
		lifecycle["name"] = t.policy
	}
	if t.preferPolicy != "" {
		lifecycle["prefer_ilm"] = t.preferPolicy
	}
	if len(lifecycle) > 0 {
		index["lifecycle"] = lifecycle
	}
	return object{"index": index}
}

// body returns the member "template" of a composable or component template.
func (t *template) body() object {
	body := object{"settings": t.settings()}
	if t.retention > 0 {
		body["lifecycle"] = object{"data_retention": ageText(t.retention)}
	}
	if t.fields != "" || t.meta != "" {
		body["mappings"] = t.describeMapping()
	}
	if len(t.aliases) > 0 {
		body["aliases"] = t.describeAliases()
	}
	return body
}

func (t *template) describeAliases() object {
	all := object{}
	for name, write := range t.aliases {
		all[name] = object{}
		if write != "" {
			all[name] = object{"is_write_index": write == "true"}
		}
	}
	return all
}

func describeComposable(names []string, found map[string]*template) object {
	all := []object{}
	for _, name := range names {
		t := found[name]
		described := object{
			"index_patterns": t.patterns, "priority": t.priority, "composed_of": append([]string{}, t.components...), "template": t.body(),
		}
		if t.dataStream != "false" {
			described["data_stream"] = object{}
		}
		if t.autoCreate != "" {
			described["allow_auto_create"] = t.autoCreate == "true"
		}
		if len(t.optional) > 0 {
			described["ignore_missing_component_templates"] = t.optional
		}
		all = append(all, object{"name": name, "index_template": described})
	}
	return object{"index_templates": all}
}

func describeComponents(names []string, found map[string]*template) object {
	all := []object{}
	for _, name := range names {
		all = append(all, object{"name": name, "component_template": object{"template": found[name].body()}})
	}
	return object{"component_templates": all}
}

func describeLegacy(_ []string, found map[string]*template) object {
	all := object{}
	for name, t := range found {
		all[name] = object{
			"index_patterns": t.patterns, "order": t.priority, "settings": t.settings(),
			"mappings": t.describeMapping(), "aliases": t.describeAliases(),
		}
	}
	return all
}
