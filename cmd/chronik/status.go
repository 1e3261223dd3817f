package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/internal/mirror"
)

type statusCmd struct {
	clientFlags
	bothPorts
	Check bool `help:"Exit with 1 unless the cluster is healthy: a controller, all brokers active, all replicas in sync, a quorum that can lose one voter, and working backups and tiered storage." env:"-"`
}

// Run checks both ports, because a node that reports its state but serves no Kafka clients is unhealthy.
func (c *statusCmd) Run(a *app) error {
	var raft json.RawMessage
	if err := c.get(a.ctx, c.Timeout, "/v1/raft", &raft); err != nil {
		return err
	}
	state, err := c.cluster(a.ctx, c.Timeout)
	if err != nil {
		return err
	}
	client, err := c.connect(a)
	if err != nil {
		return err
	}
	client.Close()
	if state.MirrorTopics > 0 && !c.Check { // a health check must not wait for the leaders of mirror topics
		state.mirrorWarnings = c.mirrorWarnings(a)
	}
	troubles := state.troubles()
	if err := c.print(a, &state, raft, troubles); err != nil {
		return err
	}
	if c.Check && len(troubles) > 0 {
		return errors.New(strings.Join(troubles, "; "))
	}
	return nil
}

// mirrorWarnings is empty if the request fails, as it does for all but super users.
func (c *statusCmd) mirrorWarnings(a *app) []string {
	var status mirror.Status
	if err := c.get(a.ctx, c.Timeout, "/v1/mirrors", &status); err != nil {
		return nil
	}
	troubled := slices.DeleteFunc(status.Topics, func(t mirror.Topic) bool { return len(mirrorProblems(t)) == 0 })
	if len(troubled) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("mirror topics with a problem: %d, such as %s; see `chronik mirror status`", len(troubled), escape(troubled[0].Name, ""))}
}

func (c *statusCmd) print(a *app, s *clusterState, raft json.RawMessage, troubles []string) error {
	if a.json {
		return a.printJSON(map[string]any{
			"cluster": s.ClusterID, "controller": s.Controller, "brokers": s.Brokers, "topics": s.Topics, "partitions": s.Partitions,
			"offline_partitions": s.Counts.Offline, "under_replicated_partitions": s.Counts.UnderReplicated,
			"under_min_isr_partitions": s.Counts.UnderMinISR, "reassignments": s.Counts.Reassignments,
			"healthy": len(troubles) == 0, "troubles": append([]string{}, troubles...), "warnings": s.warnings(), "votes": s.Votes, "raft": raft,
		})
	}
	var log struct {
		State   string `json:"state"`
		Term    uint64 `json:"term"`
		Commit  uint64 `json:"commit_index"`
		Applied uint64 `json:"applied_index"`
	}
	if err := json.Unmarshal(raft, &log); err != nil {
		return fmt.Errorf("%s did not respond like a Chronik node: %w", c.HTTP, err)
	}
	controller := fmt.Sprint("broker ", s.Controller)
	if s.Controller < 0 {
		controller = "none, so the state below may be out of date"
	}
	fmt.Fprintf(a.stdout, "Cluster:     %s\nController:  %s\nTopics:      %d\nPartitions:  %d, %d without a leader, %d under-replicated, %d under min.insync.replicas, %d moving\nMetadata:    %s in term %d, %d of %d applied\nVoters:      %s\n\n",
		s.ClusterID, controller, s.Topics, s.Partitions, s.Counts.Offline, s.Counts.UnderReplicated, s.Counts.UnderMinISR, s.Counts.Reassignments,
		log.State, log.Term, log.Applied, log.Commit, s.Votes)
	for _, problem := range s.StoreProblems {
		fmt.Fprintf(a.stdout, "Problem:     %s\n\n", escape(problem, ""))
	}
	for _, warning := range s.warnings() {
		fmt.Fprintf(a.stdout, "Warning:     %s\n\n", warning)
	}
	return a.printTable(s.table())
}

// voteState lists the voters of the metadata log.
type voteState struct {
	Up      []int32 `json:"up"`
	Away    []int32 `json:"away"`
	Waiting []int32 `json:"waiting"`
	Wanted  int     `json:"wanted"`
	Safe    bool    `json:"safe"`

	CriticalRacks []string `json:"critical_racks,omitempty"`
}

// warnings do not fail a health check, so that they do not block a rolling restart, which may be the fix for them.
func (v *voteState) warnings(brokers []brokerState) (list []string) {
	if v == nil {
		return nil
	}
	racks := map[string]bool{}
	for _, b := range brokers {
		racks[b.Rack] = true
	}
	remedy := "The controller moves the votes once all nodes are up and run this release"
	if len(racks) < 3 {
		remedy = "Add a node in a third rack"
	}
	for _, rack := range v.CriticalRacks {
		list = append(list, fmt.Sprintf("rack %q has half of the voters or more, so its loss stops the cluster. %s", rack, remedy))
	}
	if voters := len(v.Up) + len(v.Away); voters > 0 && voters%2 == 0 {
		list = append(list, fmt.Sprintf("%d voters survive no more failures than %d. The controller adds or removes a vote once all nodes are up", voters, voters-1))
	}
	return list
}

func (v *voteState) String() string {
	if v == nil {
		return "not known to this node"
	}
	text := "nodes " + nodeList(v.Up)
	if len(v.Up) == 1 {
		text = "node " + nodeList(v.Up)
	}
	if len(v.Away) > 0 {
		text += "; away: " + nodeList(v.Away)
	}
	if len(v.Waiting) > 0 {
		text += "; without a vote: " + nodeList(v.Waiting)
	}
	return text
}

// trouble says why the next loss of a node could leave the cluster without a controller, or why it has none. It is
// empty if all is well.
func (v *voteState) trouble(controller bool) string {
	switch {
	case !controller && v == nil:
		return "there is no controller: too few nodes are up"
	case !controller:
		return fmt.Sprintf("there is no controller: most of the voters (nodes %s) must be up, each with the data directory that it had; if those are lost, see `chronik cluster recover --help`",
			nodeList(append(append([]int32{}, v.Up...), v.Away...)))
	case v == nil || v.Safe:
		return ""
	}
	text := fmt.Sprintf("only %d of %d voters are up, stop no other node", len(v.Up), v.Wanted)
	if len(v.Away) > 0 {
		text += fmt.Sprintf(": the vote of node %s is not cast (down, removed, or back on another directory)", nodeList(v.Away))
	}
	if len(v.Waiting) > 0 {
		text += fmt.Sprintf(": node %s gets its vote when it has caught up, within seconds", nodeList(v.Waiting))
	}
	return text
}

func nodeList(ids []int32) string {
	var list []string
	for _, id := range ids {
		list = append(list, strconv.Itoa(int(id)))
	}
	return strings.Join(list, ", ")
}
