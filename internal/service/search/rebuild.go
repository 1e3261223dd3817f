package search

import (
	"cmp"
	"context"
	"fmt"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/security/authz"
)

// auditedSearcher authorizes and audits the one operation of the search API that changes an index.
type auditedSearcher struct {
	*index.Searcher
	rights *authz.Judge
	log    *audit.Log
}

// Rebuild needs the ALTER permission on the topic in addition to READ: it reads the whole log on every replica.
func (s auditedSearcher) Rebuild(ctx context.Context, who index.Principal, topic string) error {
	caller := authz.Caller{Tenant: who.Tenant, Principal: cmp.Or(who.Name, authz.Anonymous), Address: who.Address}
	e := audit.Entry{
		Tenant: who.Tenant, Principal: caller.Principal, Address: who.Address,
		Act: "RebuildIndex", Resource: "topic " + topic, Outcome: "ok",
	}
	defer func() { s.log.Note(e) }()
	if !s.rights.Of(caller).May(acl.Alter, acl.Topic, topic) {
		e.Outcome = "not authorized"
		reason := fmt.Sprintf("%s needs the ALTER permission on topic [%s]", caller.Principal, topic)
		return &dsl.Error{Type: index.Forbidden, Reason: reason}
	}
	err := s.Searcher.Rebuild(ctx, who, topic)
	if err != nil {
		e.Outcome = fmt.Sprintf("%.500s", err)
	}
	return err
}
