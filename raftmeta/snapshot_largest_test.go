package raftmeta

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/epochs"
)

// streamAndBack is snapshotAndBack for images that are too large to keep the snapshot as well.
func streamAndBack(t *testing.T, im *Image) {
	t.Helper()
	r, w := io.Pipe()
	defer r.Close()
	go func() { w.CloseWithError(writeSnapshot(w, im)) }()
	back, err := readSnapshot(r)
	if err != nil {
		t.Fatal(err)
	}
	if back.Hash() != im.Hash() {
		t.Fatal("the image differs after a snapshot")
	}
}

// largestObjects has, for each type of record, commands that make an object with every string at its limit and the
// longest lists that apply accepts or that fit a command.
func largestObjects() map[byte][]Command {
	name, blob, tenant := strings.Repeat("n", maxName), bytes.Repeat([]byte("b"), maxBlob), strings.Repeat("t", 63)
	names := func(n int) (list []string) {
		for i := range n {
			list = append(list, fmt.Sprintf("%04d", i)+name[4:])
		}
		return list
	}
	config := ConfigChange{Ops: []ConfigOp{{Key: name, Value: string(blob)}}}
	topic := &CreateTopic{ID: testID(7), Tenant: tenant, Name: name[:249], Assignments: [][]int32{{1}}}
	protocols := []GroupProtocol{{name, blob}}
	offsets := CommitOffsets{CoordEpoch: firstOwner, Tenant: tenant, Group: name, Generation: -1, Offsets: []CommittedOffset{
		{TopicID: topic.ID, Metadata: string(blob)},
	}}
	credential := exampleCredential(ScramSHA512, 1)
	credential.Salt = blob[:maxSecretPart]
	acl := exampleACL(2)
	acl.Tenant, acl.Principal, acl.Host, acl.Name = tenant, name, name, name
	txn := TxnRequest{CoordEpoch: firstOwner, Tenant: tenant, ID: name}
	enrol := &EnrolTxn{TxnRequest: txn, Groups: append(names(maxTxnGroups-1), name)}
	for i := range int32(maxTxnPartitions) {
		enrol.Partitions = append(enrol.Partitions, TopicPartition{topic.ID, i})
	}
	inTenant := func(commands ...Command) []Command {
		return append([]Command{&PutTenant{Tenant{Name: tenant, Limits: map[string]int64{name: 1}}}}, commands...)
	}
	schema := Schema{Tenant: tenant, Text: string(blob), Metadata: string(blob), RuleSet: string(blob)}
	registry := inTenant(&RegisterSchema{Seen: SubjectRevision{Tenant: tenant, Subject: name}, Schema: schema})
	return map[byte][]Command{
		recordSchemaRegistry: registry, recordSubject: registry, recordSchema: registry, recordSubjectVersion: registry,

		recordTenant: inTenant(),
		recordBroker: {&RegisterBroker{ID: 9, Incarnation: testID(99), KafkaHost: name, PeerAddress: name, Rack: name}},
		recordConfig: inTenant(&SetConfig{Type: GroupResource, Tenant: tenant, Name: name, Change: config}),
		recordTopic: inTenant(topic, &SetTopicConfig{topic.ID, config},
			&CreatePartitions{topic.ID, 1, slices.Repeat([][]int32{{1}}, maxItems-1)}),
		recordTier: inTenant(topic, &AlterTier{
			TopicID: topic.ID, Step: TierCommitLog, End: 1, Epochs: make(epochs.History, epochs.MaxEntries),
			List: TierList{1, name[:maxTenant], 1},
		}),
		recordShare:     inTenant(topic, &ResetShares{tenant, name, ShareReset, []SharePosition{{TopicPartition{TopicID: topic.ID}, 1 << 62}}}),
		recordTombstone: inTenant(topic, &DeleteTopic{topic.ID}),
		recordGroup: inTenant(&PutGroup{firstOwner, Group{
			Tenant: tenant, ID: name, ProtocolType: name, Protocol: name, Leader: name,
			Members: []GroupMember{{name, name, name, name, 1, 1, protocols, blob}},
		}}),
		recordConsumer: inTenant(&AlterConsumerGroup{
			CoordEpoch: firstOwner, Tenant: tenant, ID: name, Assignor: name,
			SetPatterns: true, Patterns: []Pattern{{name, names(30)}},
			Put: []ConsumerChange{{AllParts, Consumer{
				ID: name, Target: enrol.Partitions,
				ConsumerProfile: ConsumerProfile{name, name, name, name, 1, names(30), name, name, 1, protocols},
			}}},
		}),
		recordOffsets: inTenant(topic, &offsets),
		recordUser:    inTenant(&AlterUser{Tenant: tenant, Name: name, Put: []Credential{credential}, DecoyKey: DecoyKey{7}}),
		recordACL:     inTenant(&AlterACLs{Add: []ACL{acl}}),
		recordToken: inTenant(&PutToken{Token: Token{
			Tenant: tenant, ID: name, Name: name, Metadata: blob, Owner: name, Requester: name, Renewers: names(90),
			Credentials: []Credential{credential},
		}}),
		recordQuota: inTenant(&AlterQuotas{[]Quota{{
			QuotaEntity{Tenant: tenant, User: QuotaName{true, name}, Client: QuotaName{true, name}},
			[]QuotaLimit{{ProducerByteRate, 1}},
		}}}),
		recordTransaction: inTenant(topic, &InitTxn{TxnRequest: txn}, enrol, &StageOffsets{CommitOffsets: offsets, TxnID: name}),
	}
}

func TestLargestObjectsSurviveASnapshot(t *testing.T) {
	largest := largestObjects()
	for record := recordHeader + 1; record < recordTypes; record++ {
		if record == recordSequence { // two numbers
			continue
		}
		t.Run(fmt.Sprint("record type ", record), func(t *testing.T) {
			if largest[record] == nil {
				t.Fatal("largestObjects has no such object")
			}
			streamAndBack(t, applyAll(t, worldForFuzzing(), largest[record]...))
		})
	}
}

// Earlier releases accepted members without a limit, and wrote snapshots that they could not read.
func TestSnapshotWithAGroupOfOver256MiBOpens(t *testing.T) {
	profile := ConsumerProfile{Protocols: []GroupProtocol{{"range", make([]byte, maxBlob)}}}
	join := &AlterConsumerGroup{CoordEpoch: firstOwner, ID: "wide"}
	for i := range 257 {
		join.Put = append(join.Put, ConsumerChange{AllParts, Consumer{ID: fmt.Sprint(i), ConsumerProfile: profile}})
	}
	streamAndBack(t, applyAll(t, worldForFuzzing(), join))
}

func TestAppendsCannotMakeAConfigTooLargeToEncode(t *testing.T) {
	appendOf := func(letter string) ConfigChange {
		return ConfigChange{Ops: []ConfigOp{{Kind: ConfigAppend, Key: "k", Value: strings.Repeat(letter, maxBlob/2)}}}
	}
	for _, commands := range [][2]Command{
		{&SetTopicConfig{testID(1), appendOf("a")}, &SetTopicConfig{testID(1), appendOf("b")}},
		{&SetConfig{Type: BrokerResource, Change: appendOf("a")}, &SetConfig{Type: BrokerResource, Change: appendOf("b")}},
	} {
		im := applyAll(t, worldForFuzzing(), commands[0])
		im, _, err := Apply(im, im.Index()+1, 3, commands[1])
		if !errors.Is(err, ErrInvalidRequest) {
			t.Errorf("second %T: %v, want ErrInvalidRequest", commands[1], err)
		}
		streamAndBack(t, im)
	}
}
