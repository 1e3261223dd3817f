package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/service/backup"
)

type backupRestoreCmd struct {
	Topic string `arg:"" help:"Name of the topic in the backup."`
	client.Flags
	client.HTTPOnly
	As        string   `help:"Name of the new topic. Default: the same." placeholder:"NAME" env:"-"`
	Point     string   `help:"ID of the point, from 'chronik backup list'. Default: the newest complete point that has the topic." placeholder:"ID" env:"-"`
	At        string   `help:"Use the newest point that began by this time, such as 2026-12-20T12:00:00Z." placeholder:"TIME" env:"-"`
	Group     []string `help:"Also restore the offsets that this group had committed in the topic. Stop its consumers first. Repeatable." placeholder:"GROUP" sep:"none" env:"-"`
	AllGroups bool     `help:"Also restore the offsets of all groups." env:"-"`
	client.TopicConfigFlags

	tenant string
}

// Prepare takes the tenant out of the credentials. The request names it, and comes from a super user of the cluster.
func (c *backupRestoreCmd) Prepare(a *client.App, cmd any) error {
	c.tenant, c.Tenant = c.Tenant, ""
	return c.Flags.Prepare(a, cmd)
}

func (c *backupRestoreCmd) Run(a *client.App) (err error) {
	req := backup.TopicRestore{
		Tenant: c.tenant, Topic: c.Topic, As: c.As, Point: c.Point, Groups: c.Group, AllGroups: c.AllGroups, Config: a.ConfigNumbers(c.Config),
	}
	if c.At != "" {
		req.At, err = time.Parse(time.RFC3339, c.At)
		if err != nil {
			return cmdline.WrongUse("--at %q: want a time with a zone, such as 2026-12-20T12:00:00Z", c.At)
		}
	}
	var r backup.Restoring
	if err := c.Send(a.Ctx, c.Timeout, http.MethodPost, "/v1/backups/restores", req, &r); err != nil {
		return err
	}
	a.Note("restoring", fmt.Sprintf("point %s of %s", r.Point.ID(), r.Point.Time.Format(time.RFC3339)))
	if r.Earlier != "" {
		a.Note("note", fmt.Sprintf("an earlier topic had the same name; to restore that one, pass --point %s", r.Earlier))
	}
	a.WarnAll(r.Warnings)
	r, err = c.await(a, r)
	if err != nil {
		return err
	}
	if a.JSON {
		return a.PrintJSON(r)
	}
	groups := "No group's offsets were restored."
	if len(r.Groups) > 0 {
		groups = "Groups with restored offsets: " + client.Escape(strings.Join(r.Groups, ", "), "") + "."
		// A consumer that assigns its partitions is not a member, so the cluster cannot check for it.
		a.Note("note", "a consumer uses the restored offsets only after its next start")
	}
	_, err = fmt.Fprintf(a.Stdout, "Restored topic %s: %s, %s. %s\n", r.Topic, client.Counted(r.Partitions, "partition"), client.ByteSize(r.Bytes), groups)
	return err
}

// await follows a restore to its end. It gives up when the restore has had a problem for as long as --timeout.
func (c *backupRestoreCmd) await(a *client.App, r backup.Restoring) (backup.Restoring, error) {
	const goesOn = "The cluster keeps trying. Repeat the command to follow the restore, or delete the topic to end it"
	meter, well := progressMeter{a: a, shown: time.Now()}, time.Now()
	for r.State == backup.Running {
		if err := deadline.Sleep(a.Ctx, 250*time.Millisecond); err != nil {
			return r, fmt.Errorf("%w\n%s", err, goesOn)
		}
		var now backup.Restoring
		if err := c.Send(a.Ctx, c.Timeout, http.MethodGet, "/v1/backups/restores/"+r.TopicID.String(), nil, &now); err != nil {
			return r, fmt.Errorf("%w\nRepeat the command to see whether the restore goes on", err)
		}
		r.State, r.Problem, r.PartitionsDone, r.BytesDone = now.State, now.Problem, now.PartitionsDone, now.BytesDone
		if r.Problem == "" {
			well = time.Now()
		} else if r.State == backup.Running && time.Since(well) > c.Timeout {
			return r, fmt.Errorf("the restore does not get further: %s\n%s", r.Problem, goesOn)
		}
		meter.show(fmt.Sprintf("%d of %s, %s of %s", r.PartitionsDone, client.Counted(r.Partitions, "partition"), client.ByteSize(r.BytesDone), client.ByteSize(r.Bytes)))
	}
	if r.State == backup.Failed {
		return r, fmt.Errorf("the restore failed: %s\nDelete topic %s, and restore another point with --point", r.Problem, r.Topic)
	}
	r.BytesDone = r.Bytes
	return r, nil
}

type clusterAdoptStoreCmd struct {
	client.Flags
	client.HTTPOnly
	client.ConfirmFlags
}

func (*clusterAdoptStoreCmd) Question() string {
	return "Let this cluster delete the objects of any other with its id"
}

func (c *clusterAdoptStoreCmd) Run(a *client.App) error {
	var result map[string]any
	if err := c.Send(a.Ctx, c.Timeout, http.MethodPost, "/v1/cluster/adopt-store", nil, &result); err != nil {
		return err
	}
	if a.JSON {
		return a.PrintJSON(result)
	}
	_, err := fmt.Fprintln(a.Stdout, "This cluster now owns its object store.")
	return err
}
