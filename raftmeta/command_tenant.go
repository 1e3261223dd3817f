package raftmeta

import "github.com/chronik-stream/chronik/internal/base/uuid"

// tenantOf returns the tenant that a command is queued and charged under. The cluster's own commands belong to the
// default tenant.
func (im *Image) tenantOf(cmd Command) string {
	switch c := cmd.(type) {
	case *CommitOffsets:
		return c.Tenant
	case *StageOffsets:
		return c.Tenant
	case *DeleteOffsets:
		return c.Tenant
	case *PutGroup:
		return c.Group.Tenant
	case *AlterConsumerGroup:
		return c.Tenant
	case *DeleteGroup:
		return c.Tenant
	case *ResetShares:
		return c.Tenant
	case *PutShare:
		return c.Share.Tenant
	case *PatchShare:
		return c.put.Share.Tenant
	case *InitTxn:
		return c.Tenant
	case *EnrolTxn:
		return c.Tenant
	case *EndTxn:
		return c.Tenant
	case *CreateTopic:
		return c.Tenant
	case *RestoreTopic:
		return c.Topic.Tenant
	case *CreatePartitions:
		return im.tenantOfTopic(c.ID)
	case *SetTopicConfig:
		return im.tenantOfTopic(c.ID)
	case *DeleteTopic:
		return im.tenantOfTopic(c.ID)
	case *SetConfig:
		return c.Tenant
	case *AlterUser:
		return c.Tenant
	case *PutToken:
		return c.Token.Tenant
	case *RemoveTokens:
		return c.Tenant
	case *RegisterSchema:
		return c.Seen.Tenant
	case *DeleteSchemas:
		return c.Seen.Tenant
	case *SetSubjectSettings:
		return c.Seen.Tenant
	case *AlterQuotas:
		if len(c.Changes) > 0 {
			return c.Changes[0].Entity.Tenant
		}
	case *AlterACLs:
		for _, acls := range [][]ACL{c.Add, c.Remove} {
			if len(acls) > 0 {
				return acls[0].Tenant
			}
		}
	}
	return ""
}

func (im *Image) tenantOfTopic(id uuid.ID) string {
	if t, ok := im.TopicByID(id); ok {
		return t.Tenant
	}
	return ""
}
