package kafka

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestEveryAPIIsAuditedOrExempt makes the author of a new API decide whether it belongs in the audit log.
func TestEveryAPIIsAuditedOrExempt(t *testing.T) {
	exempt := []kmsg.Key{
		kmsg.Fetch, kmsg.Metadata, kmsg.OffsetFetch, kmsg.FindCoordinator, kmsg.ApiVersions, kmsg.OffsetForLeaderEpoch,
		kmsg.ConsumerGroupDescribe, kmsg.AlterReplicaLogDirs, // they change nothing, or write their own audit event
		kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.OffsetCommit,
		kmsg.Produce, kmsg.InitProducerID, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.EndTxn, // traffic
		kmsg.TxnOffsetCommit, kmsg.JoinGroup, kmsg.SyncGroup, kmsg.Heartbeat, kmsg.LeaveGroup,
		kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat, kmsg.ShareGroupDescribe, kmsg.ShareFetch, kmsg.ShareAcknowledge,
	}
	for _, api := range (*API)(nil).List() {
		name := kmsg.NameForKey(api.Key)
		reads := strings.HasPrefix(name, "Describe") || strings.HasPrefix(name, "List")
		audited := changesOf(kmsg.RequestForKey(api.Key), kmsg.ResponseForKey(api.Key)) != nil
		if audited == (reads || slices.Contains(exempt, kmsg.Key(api.Key))) {
			t.Errorf("%s: audited is %t", name, audited)
		}
	}
}

func TestAuditHidesUnknownConfigsAndMarksDryRuns(t *testing.T) {
	r, dryRun := requestedBy(&kmsg.IncrementalAlterConfigsRequest{
		ValidateOnly: true,
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
				{Name: "chronik.security", Value: new("open")}, {Name: "ssl.key.password", Value: new("secret")},
				{Name: "super.users", Op: kmsg.IncrementalAlterConfigOpDelete},
			},
		}},
	})
	want := []string{"chronik.security=open", "ssl.key.password=[hidden]", "remove super.users"}
	if got := r["configs of broker"]; !slices.Equal(got, want) || !dryRun {
		t.Errorf("%q, dry run %t", got, dryRun)
	}
}
