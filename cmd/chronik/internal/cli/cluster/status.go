package cluster

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/internal/service/status/health"
)

type StatusCmd struct {
	client.Flags
	client.BothPorts
	Check bool `help:"Exit with 1 if the cluster has a problem, such as a node that is down, a replica out of sync, a full disk or corrupt records. Warnings do not count." env:"-"`
}

// Run checks both ports, because a node that reports its state but serves no Kafka clients is unhealthy.
func (c *StatusCmd) Run(a *client.App) error {
	var raft json.RawMessage
	if err := c.Get(a.Ctx, c.Timeout, "/v1/raft", &raft); err != nil {
		return err
	}
	state, err := c.Cluster(a.Ctx, c.Timeout)
	if err != nil {
		return err
	}
	problems := slices.Insert(state.Problems, 0, blockedPorts(a.Ctx, state.Brokers, c.BootstrapServer)...)
	cl, unreachable := c.Connect(a)
	if unreachable == nil {
		cl.Close()
	} else { // the other problems may explain it
		problems = slices.Insert(problems, 0, apitypes.Problem{Severity: health.Error, Summary: "this command cannot use the Kafka port"})
	}
	if err := c.print(a, &state, raft, problems); err != nil || unreachable != nil {
		return cmp.Or(unreachable, err)
	}
	if troubles := summaries(problems, health.Error); c.Check && len(troubles) > 0 {
		return errors.New(client.Escape(strings.Join(troubles, "; "), ""))
	}
	return nil
}

func (c *StatusCmd) print(a *client.App, s *client.ClusterState, raft json.RawMessage, problems []apitypes.Problem) error {
	troubles := summaries(problems, health.Error)
	if a.JSON {
		return a.PrintJSON(map[string]any{
			"cluster": s.ClusterID, "controller": s.Controller, "brokers": s.Brokers, "topics": s.Topics, "partitions": s.Partitions,
			"offline_partitions": s.Counts.Offline, "under_replicated_partitions": s.Counts.UnderReplicated,
			"under_min_isr_partitions": s.Counts.UnderMinISR, "reassignments": s.Counts.Reassignments,
			"healthy": len(troubles) == 0, "troubles": troubles, "warnings": summaries(problems, health.Warning), "problems": problems,
			"votes": s.Votes, "raft": raft,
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
	fmt.Fprintf(a.Stdout, "Cluster:     %s\nController:  %s\nTopics:      %d\nPartitions:  %d, %d without a leader, %d under-replicated, %d under min.insync.replicas, %d moving\nMetadata:    %s in term %d, %d of %d applied\nVoters:      %s\n\n",
		s.ClusterID, controller, s.Topics, s.Partitions, s.Counts.Offline, s.Counts.UnderReplicated, s.Counts.UnderMinISR, s.Counts.Reassignments,
		log.State, log.Term, log.Applied, log.Commit, votersLine(s.Votes))
	for _, p := range problems {
		label := "Warning:"
		if p.Severity == health.Error {
			label = "Problem:"
		}
		fmt.Fprintf(a.Stdout, "%s     %s\n", label, client.Escape(p.Summary, ""))
		if p.Runbook != "" {
			fmt.Fprintf(a.Stdout, "Runbook:     docs/runbooks/%s.md\n", p.Runbook)
		}
		fmt.Fprintln(a.Stdout)
	}
	return a.PrintTable(s.Table())
}

func summaries(problems []apitypes.Problem, severity string) []string {
	list := []string{}
	for _, p := range problems {
		if p.Severity == severity {
			list = append(list, p.Summary)
		}
	}
	return list
}

func votersLine(v *apitypes.Votes) string {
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

func nodeList(ids []int32) string {
	var list []string
	for _, id := range ids {
		list = append(list, strconv.Itoa(int(id)))
	}
	return strings.Join(list, ", ")
}
