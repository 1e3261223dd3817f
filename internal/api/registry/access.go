package registry

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/aclpattern"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
	"github.com/chronik-stream/chronik/raftmeta"
)

// topicOf returns the topic whose ACLs apply to a subject.
func topicOf(subject string) string {
	if topic, ok := strings.CutSuffix(subject, "-key"); ok {
		return topic
	}
	return strings.TrimSuffix(subject, "-value")
}

func (q *request) denied(o acl.Operation, what string) error {
	if q.who.Principal == authz.Anonymous {
		return confluent.Errorf(confluent.Unauthenticated, "Unauthorized: this needs the %s permission on %s", o, what)
	}
	return confluent.Errorf(confluent.Forbidden, "User is denied operation: this needs the %s permission on %s", o, what)
}

// require returns an error, and notes the denial, unless the caller may do something with a subject.
func (q *request) require(o acl.Operation, subject string) error {
	if topic := topicOf(subject); !q.who.Scope.Reads(topic) || !q.may.May(o, acl.Topic, topic) {
		return q.denied(o, "topic "+aclpattern.Pattern{Name: cmp.Or(fmt.Sprintf("%.1024s", topic), "*")}.AsTopic())
	}
	return nil
}

func (q *request) requireOnCluster(o acl.Operation) error {
	if !q.may.May(o, acl.Cluster, acl.TheCluster) {
		return q.denied(o, "the cluster")
	}
	return nil
}

// sees reports whether a list may show a subject.
func (q *request) sees(subject string) bool {
	return q.who.Scope.Reads(topicOf(subject)) && q.may.Sees(acl.Topic, topicOf(subject))
}

// maxVisited bounds the search for a readable referrer.
const maxVisited = 100_000

// seesAny reports whether the caller sees a subject with one of some schemas, or with a schema that references one:
// a schema is of no use without its references.
func (q *request) seesAny(v schemaregistry.View, ids ...int32) bool {
	queued, visited := map[int32]bool{}, 0
	for ; len(ids) > 0 && visited < maxVisited; ids = ids[1:] {
		for use := range v.SchemaUses(v.Tenant, ids[0]) {
			visited++
			if q.sees(use.Subject) {
				return true
			}
			for referrer := range v.SchemaReferrers(use) {
				visited++
				if !queued[referrer.ID] {
					queued[referrer.ID], ids = true, append(ids, referrer.ID)
				}
			}
		}
	}
	return false
}

// readable returns a version if the caller may describe its subject, or sees a schema that references it.
func (q *request) readable(
	v schemaregistry.View, subject string, number int32, deleted bool,
) (*raftmeta.SubjectVersion, error) {
	one, err := v.Version(subject, number, deleted)
	if err == nil && !q.sees(subject) {
		var referrers []int32
		for referrer := range v.SchemaReferrers(one) {
			referrers = append(referrers, referrer.ID)
		}
		if q.seesAny(v, referrers...) {
			return one, nil
		}
	}
	if denial := q.require(acl.Describe, subject); denial != nil {
		return nil, denial
	}
	return one, err
}
