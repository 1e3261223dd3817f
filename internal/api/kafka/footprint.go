package kafka

import (
	"bytes"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/invariant"
	"github.com/chronik-stream/chronik/wire"
)

// footprint is the maximum memory that a request of an API needs. A request's size is a poor guide: four bytes can name
// a group with megabytes of offsets, any number of times.
type footprint struct {
	// element is for each array element of the request; see wire.API.ElementBytes.
	element int
	// state adds what the response takes from the state of the node. It is nil if the request alone bounds the
	// response.
	state func(*estimate)
}

// The memory of an array element: its struct in the request and in the response, an error message, and the encoding of
// both.
const (
	scalar = 256  // a number or name that the response does not repeat
	item   = 1024 // an element that gets its own result
)

// footprints has a line for every API. TestWorstRequestsStayWithinTheBudget in package broker checks the numbers.
var footprints = map[kmsg.Key]footprint{
	kmsg.Produce:                      {item / 2, nil}, // see also produceOp.validate
	kmsg.Fetch:                        {fetchedBytes, (*estimate).fetch},
	kmsg.ListOffsets:                  {item, (*estimate).listOffsets},
	kmsg.Metadata:                     {item, (*estimate).metadata},
	kmsg.OffsetCommit:                 {item, nil},
	kmsg.OffsetFetch:                  {item / 2, (*estimate).offsetFetch},
	kmsg.FindCoordinator:              {item, nil},
	kmsg.JoinGroup:                    {item / 2, nil}, // the members, which come later, are reserved by joinGroup
	kmsg.Heartbeat:                    {scalar, nil},
	kmsg.LeaveGroup:                   {item, nil},
	kmsg.SyncGroup:                    {item / 2, nil}, // an assignment has at most 1 MiB
	kmsg.DescribeGroups:               {item, (*estimate).describeGroups},
	kmsg.ListGroups:                   {scalar, (*estimate).listGroups},
	kmsg.SASLHandshake:                {scalar, nil},
	kmsg.ApiVersions:                  {scalar, nil},
	kmsg.CreateTopics:                 {item / 2, (*estimate).createTopics},
	kmsg.DeleteTopics:                 {item, nil},
	kmsg.DeleteRecords:                {item, nil},
	kmsg.InitProducerID:               {scalar, nil},
	kmsg.OffsetForLeaderEpoch:         {item / 2, nil},
	kmsg.AddPartitionsToTxn:           {item, nil},
	kmsg.AddOffsetsToTxn:              {scalar, nil},
	kmsg.EndTxn:                       {scalar, nil},
	kmsg.WriteTxnMarkers:              {item, nil},
	kmsg.TxnOffsetCommit:              {item, nil},
	kmsg.DescribeACLs:                 {scalar, (*estimate).describeACLs},
	kmsg.CreateACLs:                   {2 * item, nil},
	kmsg.DeleteACLs:                   {item, (*estimate).deleteACLs},
	kmsg.DescribeConfigs:              {item, (*estimate).describeConfigs},
	kmsg.AlterConfigs:                 {item, nil},
	kmsg.AlterReplicaLogDirs:          {item / 2, nil},
	kmsg.DescribeLogDirs:              {item / 2, (*estimate).describeLogDirs},
	kmsg.SASLAuthenticate:             {scalar, nil},
	kmsg.CreatePartitions:             {item, (*estimate).createPartitions},
	kmsg.CreateDelegationToken:        {item / 2, nil},
	kmsg.RenewDelegationToken:         {scalar, nil},
	kmsg.ExpireDelegationToken:        {scalar, nil},
	kmsg.DescribeDelegationToken:      {scalar, (*estimate).describeTokens},
	kmsg.DeleteGroups:                 {item, nil},
	kmsg.ElectLeaders:                 {item, (*estimate).electLeaders},
	kmsg.IncrementalAlterConfigs:      {item, nil},
	kmsg.AlterPartitionAssignments:    {item, nil},
	kmsg.ListPartitionReassignments:   {item / 2, (*estimate).listReassignments},
	kmsg.OffsetDelete:                 {item / 2, nil},
	kmsg.DescribeClientQuotas:         {scalar, (*estimate).describeQuotas},
	kmsg.AlterClientQuotas:            {item, nil},
	kmsg.DescribeUserSCRAMCredentials: {item, (*estimate).describeUsers},
	kmsg.AlterUserSCRAMCredentials:    {2 * item, nil},
	kmsg.DescribeQuorum:               {4 * item, nil}, // each may list the servers
	kmsg.UpdateFeatures:               {item, nil},
	kmsg.DescribeCluster:              {scalar, nil},
	kmsg.DescribeProducers:            {item, (*estimate).describeProducers},
	kmsg.UnregisterBroker:             {scalar, nil},
	kmsg.DescribeTransactions:         {item, (*estimate).describeTransactions},
	kmsg.ListTransactions:             {scalar, (*estimate).listTransactions},
	kmsg.ConsumerGroupHeartbeat:       {scalar, (*estimate).consumerHeartbeat},
	kmsg.ConsumerGroupDescribe:        {item, (*estimate).describeConsumerGroups},
	kmsg.ListConfigResources:          {scalar, (*estimate).listConfigResources},
	kmsg.DescribeTopicPartitions:      {item, (*estimate).describeTopicPartitions},
	kmsg.ShareGroupHeartbeat:          {scalar, nil},
	kmsg.ShareGroupDescribe:           {item, (*estimate).describeShareGroups},
	kmsg.ShareFetch:                   {shareAckBytes, (*estimate).shareFetch},
	kmsg.ShareAcknowledge:             {shareAckBytes, (*estimate).shareAcknowledge},
	kmsg.DescribeShareGroupOffsets:    {item, (*estimate).describeShareOffsets},
	kmsg.AlterShareGroupOffsets:       {item, (*estimate).resetShares},
	kmsg.DeleteShareGroupOffsets:      {item, (*estimate).resetShares},
}

// reserve wraps an API so that its requests reserve their footprint before the handler runs.
func (a *API) reserve(g guarded) guarded {
	f, ok := footprints[kmsg.Key(g.Key)]
	invariant.Check(ok, "%s has no line in footprints", kmsg.NameForKey(g.Key))
	g.ElementBytes = f.element
	if a == nil || a.memory == nil || f.state == nil {
		return g
	}
	handle := g.Handle
	g.Handle = func(r *wire.Request) {
		memory, encoded := a.estimate(r, f.state)
		if err := r.Await(memory); err != nil {
			rejectForMemory(r, err)
			return
		}
		r.ExpectReply(int(encoded))
		handle(r)
	}
	return g
}

// rejectForMemory fails a request that got no memory. If a retry can help, it closes the connection, because every
// client retries after that, whereas no error code is retriable in all APIs.
func rejectForMemory(r *wire.Request, err error) {
	if neverFits(err) {
		// A response without an error field would be misread, for example as an empty list of topics.
		resp := wire.ErrorResponse(r.Body, kerr.PolicyViolation.Code)
		if !bytes.Equal(resp.AppendTo(nil), wire.ErrorResponse(r.Body, 0).AppendTo(nil)) {
			r.Reply(resp)
			return
		}
	}
	r.Close(err)
}

// neverFits reports whether a reservation would also fail on an idle node.
func neverFits(err error) bool {
	exceeded, ok := errors.AsType[*budget.ExceededError](err)
	return ok && exceeded.Permanent()
}
