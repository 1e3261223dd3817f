package raftmeta

// Revision identifies the state of a part of the metadata on this node: while it is ==, that part has not changed.
// Unlike an image it keeps nothing alive, so an idle connection may hold one for as long as it likes.
type Revision struct{ identity *byte }

func newRevision() Revision { return Revision{new(byte)} }

// ACLRevision returns the revision of a tenant's ACLs.
func (im *Image) ACLRevision(tenant string) Revision {
	var buf [keyBuffer]byte
	r, _ := im.aclRevisions.Root().Get(append(buf[:0], tenant...))
	return r
}

// QuotaRevision returns the revision of the quotas of all tenants.
func (im *Image) QuotaRevision() Revision { return im.quotaRevision }

// reviseACLs records a change of a tenant's ACLs. Call it after charge. A tenant without ACLs has the zero Revision.
func (e *edit) reviseACLs(tenant string) {
	key := []byte(tenant)
	if u, _ := e.usages.get(key); u[aclCount] == 0 {
		e.aclRevisions.remove(key)
	} else {
		e.aclRevisions.set(key, newRevision())
	}
}
