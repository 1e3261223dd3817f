package cluster

import (
	"errors"
	"fmt"

	"github.com/chronik-stream/chronik/broker"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
)

type clusterRecoverCmd struct {
	DataDir string `required:"" help:"Data directory of the node, which must be stopped." placeholder:"DIR" env:"-"`
	Rejoin  bool   `help:"For the other survivors: discard the metadata, keep the partitions, and join the recovered node at the next start." env:"-"`
	Yes     bool   `help:"Perform the recovery. Without this flag, the command only shows the state of the metadata log." env:"-"`
}

// Run prints how new this node's metadata is, so that the operator can choose among the survivors. On request it makes
// the node the only voter.
func (c *clusterRecoverCmd) Run(a *client.App) error {
	left, err := broker.ExamineMetadata(c.DataDir)
	if err != nil {
		return err
	}
	if err := c.print(a, left); err != nil {
		return err
	}
	switch {
	case c.Yes && c.Rejoin:
		return c.rejoin(a, left)
	case !c.Yes && left.Damage != "":
		return fmt.Errorf("%s. If other nodes of the cluster are up, start this node on an empty directory instead: it replicates everything from them. "+
			"If it is the only one, add --yes: it continues with what can still be read", left.Damage)
	case !c.Yes:
		return errors.New("nothing was changed. On the survivor with the largest term, and among those the largest index, and only there, add --yes. " +
			"The other nodes must never start again with the metadata log that they have")
	}
	if err := broker.RecoverMetadata(c.DataDir); err != nil {
		return err
	}
	fmt.Fprintf(a.Stderr, "Node %d is the whole cluster now: start it. Any other node needs `chronik cluster recover --rejoin` on its directory before it starts.\n", left.NodeID)
	fmt.Fprintln(a.Stderr, "If it has an --object-store, it deletes nothing there until you run `chronik cluster adopt-store`.")
	return nil
}

func (c *clusterRecoverCmd) rejoin(a *client.App, left broker.Remains) error {
	if err := broker.ForgetMetadata(c.DataDir); err != nil {
		return err
	}
	fmt.Fprintf(a.Stderr, "Node %d has forgotten the metadata. Start it with --join and the gossip address of the recovered node.\n", left.NodeID)
	return nil
}

func (c *clusterRecoverCmd) print(a *client.App, left broker.Remains) error {
	if a.JSON {
		members := []string{}
		for _, m := range left.Members {
			members = append(members, m.ID)
		}
		return a.PrintJSON(map[string]any{
			"cluster": left.ClusterID, "node": left.NodeID, "last_term": left.LastTerm, "last_index": left.LastIndex,
			"server": left.ServerID, "members": members, "recovered": c.Yes,
		})
	}
	fmt.Fprintf(a.Stdout, "Cluster:  %s\nNode:     %d\nTerm:     %d\nIndex:    %d\n\n", left.ClusterID, left.NodeID, left.LastTerm, left.LastIndex)
	t := client.NewTable("SERVER", "ADDRESS", "VOTER", "")
	for _, m := range left.Members {
		voter, self := "no", ""
		if m.Voter {
			voter = "yes"
		}
		if m.ID == left.ServerID {
			self = "this node"
		}
		t.Add(m.ID, m.Address, voter, self)
	}
	return a.PrintTable(t)
}
