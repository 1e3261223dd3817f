package elastic

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/base/keyscope"
)

// scopedAccount is an Account that can create keys with a scope.
type scopedAccount interface {
	CreateScopedKey(
		ctx context.Context, name string, metadata []byte, life time.Duration, scope keyscope.Scope,
	) (k Key, secret string, err error)
}

// onlyReads reports whether a request changes nothing. A POST is a change unless the endpoint is a search, a preview or a
// cursor, so a new endpoint is closed to read-only keys by default.
func (e endpoint) onlyReads(method string) bool {
	return method == http.MethodGet || method == http.MethodHead || e.methods == searches ||
		e.name == "scroll" || e.name == "pit" || e.name == "parse"
}

// OnlyReads reports whether a request is for an endpoint that changes nothing.
func OnlyReads(r *http.Request) bool {
	e, _, err := find(r)
	return err == nil && e.onlyReads(r.Method)
}

// role is the part of Elasticsearch's role descriptor that a scope can express.
type role struct {
	Cluster []string    `json:"cluster"`
	Indices []indexRole `json:"indices"`
}

type indexRole struct {
	Names      []string `json:"names"`
	Privileges []string `json:"privileges"`
}

// scopeOf translates role descriptors into the union of what they allow. It rejects what a scope cannot express: to
// ignore a restriction would allow too much, and to ignore a privilege would fail later and elsewhere.
func scopeOf(descriptors map[string]json.RawMessage) (keyscope.Scope, error) {
	if len(descriptors) == 0 {
		return "", nil
	}
	var topics []string
	monitor := false
	for _, name := range slices.Sorted(maps.Keys(descriptors)) {
		var cluster []string
		var indices, alias []json.RawMessage
		err := decodeMembers(descriptors[name], map[string]any{
			"cluster": &cluster, "indices": &indices, "index": &alias, "metadata": new(any), "description": new(any),
		})
		if err != nil {
			return "", err
		}
		for _, privilege := range cluster {
			if privilege != "monitor" {
				return "", fmt.Errorf("cluster privilege [%s] is not supported, only [monitor]", privilege)
			}
			monitor = true
		}
		for _, entry := range append(indices, alias...) {
			names, err := readableTopics(entry)
			if err != nil {
				return "", err
			}
			topics = append(topics, names...)
		}
	}
	return keyscope.New(topics, monitor)
}

func readableTopics(entry json.RawMessage) ([]string, error) {
	var names, privileges stringOrList
	err := decodeMembers(entry, map[string]any{
		"names": &names, "privileges": &privileges, "allow_restricted_indices": new(bool),
	})
	if err != nil {
		return nil, err
	}
	for _, privilege := range privileges {
		if !slices.Contains([]string{"read", "view_index_metadata", "monitor"}, privilege) {
			return nil, fmt.Errorf("index privilege [%s] is not supported: a key with a scope is read-only", privilege)
		}
	}
	if len(names) == 0 || !slices.Contains(privileges, "read") {
		return nil, errors.New("each entry of [indices] needs [names] and the privilege [read]")
	}
	return names, nil
}

// decodeMembers decodes the members of an object into their targets. Any other member must be empty.
func decodeMembers(object json.RawMessage, targets map[string]any) error {
	var members map[string]json.RawMessage
	if json.Unmarshal(object, &members) != nil {
		return errors.New("expected an object")
	}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		target, known := targets[name]
		switch value := members[name]; {
		case known && json.Unmarshal(value, target) != nil:
			return fmt.Errorf("[%s] has the wrong type", name)
		case !known && string(value) != "null" && string(value) != "[]":
			return fmt.Errorf("[%s] is not supported", name)
		}
	}
	return nil
}

type stringOrList []string

// UnmarshalJSON implements json.Unmarshaler.
func (l *stringOrList) UnmarshalJSON(text []byte) error {
	if text[0] == '"' {
		*l = make([]string, 1)
		return json.Unmarshal(text, &(*l)[0])
	}
	return json.Unmarshal(text, (*[]string)(l))
}

// descriptorsOf is the inverse of scopeOf, with one role.
func descriptorsOf(scope keyscope.Scope) map[string]role {
	if !scope.Limited() {
		return map[string]role{}
	}
	r := role{Cluster: []string{}, Indices: []indexRole{}}
	if scope.Monitors() {
		r.Cluster = append(r.Cluster, "monitor")
	}
	if topics := scope.Topics(); len(topics) > 0 {
		r.Indices = append(r.Indices, indexRole{topics, []string{"read"}})
	}
	return map[string]role{"scope": r}
}
