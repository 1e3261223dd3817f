package cluster

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/service/backup"
)

type BackupCmd struct {
	Now     backupNowCmd     `cmd:"" aliases:"create" help:"Back up the cluster to its object store, and wait until that is done."`
	List    backupListCmd    `cmd:"" aliases:"ls" help:"List the points that can be restored, and the topics of one."`
	Restore backupRestoreCmd `cmd:"" help:"Restore one topic into the running cluster, as a new topic."`
	Verify  backupVerifyCmd  `cmd:"" help:"Download a point and check everything that a restore needs."`
	Delete  backupDeleteCmd  `cmd:"" aliases:"rm" help:"Delete a point before it expires."`
}

type backupNowCmd struct {
	client.Flags
	client.HTTPOnly
	Full bool `help:"Upload all records again, instead of only the new ones." env:"-"`
}

func (c *backupNowCmd) Run(a *client.App) error {
	var run backup.Run
	if err := c.Send(a.Ctx, c.Timeout, http.MethodPost, fmt.Sprint("/v1/backups?full=", c.Full), nil, &run); err != nil {
		return err
	}
	run, err := c.await(a, run)
	if err != nil {
		return err
	}
	if a.JSON {
		err = a.PrintJSON(run)
	} else if run.State == backup.Complete {
		_, err = fmt.Fprintf(a.Stdout, "Backup %s is complete: %s, %s, of which %s are new.\n",
			run.Point.ID(), client.Counted(run.Partitions, "partition"), client.ByteSize(run.Point.Bytes), client.ByteSize(run.NewBytes))
	}
	switch problems := strings.Join(run.Problems, "\n"); run.State {
	case backup.Partial:
		return fmt.Errorf("backup %s is partial: %d of %d partitions could not be uploaded\n%s",
			run.Point.ID(), run.Failed, run.Partitions, problems)
	case backup.Failed:
		return fmt.Errorf("the backup failed: %s", problems)
	}
	return err
}

// await follows a run to its end. The backup goes on if the command is interrupted.
func (c *backupNowCmd) await(a *client.App, run backup.Run) (backup.Run, error) {
	meter := progressMeter{a: a, shown: time.Now()}
	for pause := 20 * time.Millisecond; run.State == backup.Waiting || run.State == backup.Running; pause = min(2*pause, time.Second) {
		if err := deadline.Sleep(a.Ctx, pause); err != nil {
			return run, err
		}
		var known struct{ Runs []backup.Run }
		if err := c.Get(a.Ctx, c.Timeout, "/v1/backups/runs", &known); err != nil {
			return run, fmt.Errorf("%w\nThe backup may still finish; `chronik backup list` shows that", err)
		}
		at := slices.IndexFunc(known.Runs, func(r backup.Run) bool { return r.ID == run.ID })
		if at < 0 {
			return run, errors.New("the controller changed during the backup; `chronik backup list` shows whether it finished")
		}
		run = known.Runs[at]
		meter.show(client.DescribeRun(run))
	}
	return run, nil
}

// progressMeter prints how far a long command is, and less often if no user is watching.
type progressMeter struct {
	a     *client.App
	shown time.Time
}

func (m *progressMeter) show(text string) {
	if since := time.Since(m.shown); since >= 5*client.ProgressEvery || m.a.Attended && since >= client.ProgressEvery {
		m.shown = time.Now()
		m.a.Note("progress", text)
	}
}

// storeFlags are the flags of commands that work either with a cluster or directly with an object store.
type storeFlags struct {
	client.Flags
	client.HTTPOnly
	ObjectStore string `help:"Read this store instead of asking a cluster: s3://BUCKET/PREFIX?endpoint=URL or a directory." placeholder:"LOCATION"`
}

// Prepare selects no cluster if there is a store, because the cluster may be gone. An address on the command line
// overrides a store in the environment.
func (f *storeFlags) Prepare(a *client.App, cmd any) error {
	if !a.Given["object-store"] && (a.Given["bootstrap-server"] || a.Given["http"] || a.Given["profile"]) {
		f.ObjectStore = ""
	}
	if f.ObjectStore != "" || a.Given["object-store"] {
		_, err := objstore.Open(f.ObjectStore)
		if err != nil {
			return cmdline.WrongUse("--object-store: %w", err)
		}
		return nil
	}
	return f.Flags.Prepare(a, cmd)
}

func (f *storeFlags) status(a *client.App) (s backup.Status, err error) {
	if f.ObjectStore == "" {
		err = f.Get(a.Ctx, f.Timeout, "/v1/backups", &s)
		return s, err
	}
	store, _ := objstore.Open(f.ObjectStore) // see Prepare
	s.Store, s.Runs = store.String(), []backup.Run{}
	s.Points, err = backup.List(a.Ctx, store)
	return s, err
}

// topics returns those of a point.
func (f *storeFlags) topics(a *client.App, p backup.Point) ([]backup.Topic, error) {
	if f.ObjectStore == "" {
		var found struct{ Topics []backup.Topic }
		err := f.Get(a.Ctx, f.Timeout, "/v1/backups/points/"+p.ID(), &found)
		return found.Topics, err
	}
	store, _ := objstore.Open(f.ObjectStore) // see Prepare
	return p.Topics(a.Ctx, store)
}

type backupListCmd struct {
	Point string `arg:"" optional:"" help:"List all topics of the point with this ID. Default: the first topics of the newest complete point."`
	storeFlags
}

// shownTopics is how many topics a list has without a named point.
const shownTopics = 20

func (c *backupListCmd) Run(a *client.App) error {
	s, err := c.status(a)
	if err != nil {
		return err
	}
	var topics []backup.Topic
	at, topicsErr := c.choose(s.Points), error(nil)
	if at >= 0 {
		topics, topicsErr = c.topics(a, s.Points[at])
	}
	switch {
	case c.Point != "" && at < 0 && s.StoreError == "":
		return fmt.Errorf("there is no point %q; `chronik backup list` shows the points", c.Point)
	case c.Point != "" && topicsErr != nil:
		return topicsErr
	case a.JSON:
		err = a.PrintJSON(struct {
			backup.Status
			Topics []backup.Topic `json:"topics,omitempty"`
		}{s, topics})
	case c.Point == "":
		err = c.print(a, s)
	}
	if s.StoreError != "" {
		return fmt.Errorf("the node cannot list its object store: %s", s.StoreError)
	}
	if err == nil && !a.JSON && at >= 0 {
		err = c.printTopics(a, s.Points[at], topics, topicsErr)
	}
	return err
}

// choose returns the position of the point whose topics are listed, or -1.
func (c *backupListCmd) choose(points []backup.Point) (at int) {
	at = -1
	for i, p := range points {
		if p.ID() == c.Point || c.Point == "" && !p.Partial && (at < 0 || !p.Time.Before(points[at].Time)) {
			at = i
		}
	}
	return at
}

func (c *backupListCmd) printTopics(a *client.App, p backup.Point, topics []backup.Topic, failure error) error {
	if failure != nil {
		a.Note("warning", fmt.Sprintf("cannot list the topics of %s: %v", p.ID(), failure))
		return nil
	}
	shown := topics
	if c.Point == "" {
		shown = topics[:min(len(topics), shownTopics)]
		fmt.Fprintln(a.Stdout)
	}
	fmt.Fprintf(a.Stdout, "Point %d of cluster %s has %s.\n", p.Index, p.Cluster, client.Counted(len(topics), "topic"))
	if len(shown) < len(topics) {
		fmt.Fprintf(a.Stdout, "`chronik backup list %s` shows them all.\n", p.ID())
	}
	if len(shown) == 0 {
		return nil
	}
	t := client.NewTable("TOPIC", "PARTITIONS", "SIZE")
	for _, topic := range shown {
		t.Add(strings.TrimPrefix(topic.Tenant+"/"+topic.Name, "/"), fmt.Sprint(topic.Partitions), client.ByteSize(topic.Bytes))
	}
	return a.PrintTable(t)
}

func (c *backupListCmd) print(a *client.App, s backup.Status) error {
	fmt.Fprintln(a.Stdout, "Object store:", s.Store)
	if c.ObjectStore == "" {
		schedule := "none; set backup.interval.ms"
		if s.IntervalMS > 0 {
			schedule = fmt.Sprint("every ", time.Duration(s.IntervalMS)*time.Millisecond)
		}
		fmt.Fprintf(a.Stdout, "Schedule:     %s\nRetention:    %v\n", schedule, time.Duration(s.RetentionMS)*time.Millisecond)
	}
	for _, r := range slices.Backward(s.Runs) {
		if r.State == backup.Running {
			fmt.Fprintln(a.Stdout, "Running:     ", client.DescribeRun(r))
		} else if r.State != backup.Waiting {
			fmt.Fprintln(a.Stdout, "Last run:    ", client.DescribeRun(r))
			break
		}
	}
	if v := s.Verification; v.Running {
		fmt.Fprintf(a.Stdout, "Verified:     running, %s so far\n", client.ByteSize(v.CheckedBytes))
	} else if !v.Finished.IsZero() {
		fmt.Fprintf(a.Stdout, "Verified:     %s, %s missing or corrupt\n", v.Finished.Format(time.RFC3339), client.Counted(v.LostObjects, "object"))
	}
	for _, problem := range s.Problems {
		fmt.Fprintln(a.Stdout, "Problem:     ", client.Escape(problem, ""))
	}
	for _, warning := range s.Warnings {
		fmt.Fprintln(a.Stdout, "Warning:     ", client.Escape(warning, ""))
	}
	if s.StoreError != "" { // the caller reports it
		return nil
	}
	if len(s.Points) == 0 {
		_, err := fmt.Fprintln(a.Stdout, "\nNo backups found.")
		return err
	}
	t := client.NewTable("POINT", "TIME", "SIZE", "STATE")
	for _, p := range s.Points {
		t.Add(p.ID(), p.Time.Format(timeWithMillis), client.ByteSize(p.Bytes), p.State())
	}
	fmt.Fprintln(a.Stdout)
	return a.PrintTable(t)
}

// timeWithMillis is exact, so that a time from the list selects its point.
const timeWithMillis = "2006-01-02T15:04:05.000Z07:00"

type backupVerifyCmd struct {
	Point string `arg:"" optional:"" help:"ID of a point or of a cluster. Default: the newest complete point."`
	storeFlags
	Repair bool `help:"Have the cluster check all points and tiered storage now, and repair what it can." env:"-"`
}

func (c *backupVerifyCmd) Run(a *client.App) error {
	if c.Repair {
		return c.repair(a)
	}
	store, point, err := c.find(a)
	if err != nil {
		return err
	}
	meter := progressMeter{a: a, shown: time.Now()}
	report, err := backup.Verify(a.Ctx, store, point, func(bytes int64) { meter.show(client.ByteSize(bytes) + " of " + client.ByteSize(point.Bytes)) })
	if err != nil {
		return fmt.Errorf("backup %s cannot be restored: %w", point.ID(), err)
	}
	if a.JSON {
		err = a.PrintJSON(struct {
			Point string `json:"point"`
			backup.Report
		}{point.ID(), report})
	} else if len(report.Problems) == 0 {
		_, err = fmt.Fprintf(a.Stdout, "Backup %s of %s is intact: %s, %s, %s.\n", point.ID(), point.Time.Format(time.RFC3339),
			client.Counted(report.Partitions, "partition"), client.Counted(report.Objects, "object"), client.ByteSize(report.Bytes))
	}
	if n := len(report.Problems); n > 0 {
		return fmt.Errorf("backup %s lacks records of %s; `chronik backup verify --repair` has the cluster repair "+
			"what it can\n%s",
			point.ID(), client.Counted(n, "partition"), strings.Join(report.Problems[:min(n, 20)], "\n"))
	}
	return err
}

// find reads the store itself, also if a cluster has named it.
func (c *backupVerifyCmd) find(a *client.App) (store objstore.Store, p backup.Point, err error) {
	location, choice := c.ObjectStore, backup.Choice{ID: c.Point}
	if location == "" {
		s, err := c.status(a)
		switch {
		case err != nil:
			return nil, p, err
		case s.StoreError != "":
			return nil, p, fmt.Errorf("the node cannot list its object store: %s", s.StoreError)
		case len(s.Points) == 0:
			return nil, p, errors.New("the cluster has no backup: run `chronik backup now`")
		case choice.ID == "":
			choice.ID = s.Points[0].Cluster.String()
		}
		location = s.Store
	}
	store, err = objstore.Open(location)
	if err == nil {
		p, err = choice.Find(a.Ctx, store)
	}
	if err == nil {
		choice.Broken = true
		if newest, err := choice.Find(a.Ctx, store); err == nil && newest.ID() != p.ID() {
			a.Note("warning", fmt.Sprintf("the newest backup, %s, is partial or damaged, so this checks the newest complete one", newest.ID()))
		}
	}
	if err != nil && c.ObjectStore == "" && filepath.IsAbs(location) {
		err = fmt.Errorf("%w\nThe store is a directory of the node: run the command there, or give --object-store", err)
	}
	return store, p, err
}

// repair follows the cluster's verification to its end. That goes on if the command is interrupted.
func (c *backupVerifyCmd) repair(a *client.App) error {
	if c.Point != "" || a.Given["object-store"] {
		return cmdline.WrongUse("--repair checks all that a running cluster has: leave out the point and --object-store")
	}
	if c.ObjectStore != "" { // from the environment
		if err := c.Flags.Prepare(a, c); err != nil {
			return err
		}
	}
	meter, v := progressMeter{a: a, shown: time.Now()}, backup.Verification{Running: true}
	var before time.Time // when the previous verification finished
	for method := http.MethodPost; v.Running; method = http.MethodGet {
		v = backup.Verification{}
		err := c.Send(a.Ctx, c.Timeout, method, "/v1/backups/verification", nil, &v)
		if method == http.MethodPost {
			before = v.Finished
		}
		switch {
		case err != nil:
			return err
		case v.Error != "":
			return fmt.Errorf("the verification does not get further: %s\nThe cluster keeps trying", v.Error)
		case !v.Running && v.Finished.Equal(before):
			return errors.New("the controller changed during the verification: repeat the command")
		}
		meter.show(client.ByteSize(v.CheckedBytes))
		if err := deadline.Sleep(a.Ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
	if a.JSON {
		return a.PrintJSON(v)
	}
	fmt.Fprintf(a.Stdout, "Checked %s: %s missing or corrupt.\n", client.ByteSize(v.CheckedBytes), client.Counted(v.LostObjects, "object"))
	if v.LostObjects > 0 {
		fmt.Fprintln(a.Stdout, "The cluster repairs what it can. `chronik status --check` fails for whatever is left.")
	}
	return nil
}

type backupDeleteCmd struct {
	Point string `arg:"" help:"ID of the point, from 'chronik backup list'."`
	client.Flags
	client.HTTPOnly
	client.ConfirmFlags
}

func (c *backupDeleteCmd) Question() string { return "Delete backup " + c.Point }

func (c *backupDeleteCmd) Run(a *client.App) error {
	cluster, index, ok := strings.Cut(c.Point, "/")
	if !ok || cluster == "" || index == "" {
		return cmdline.WrongUse("%q is not the ID of a point, which is CLUSTER/NUMBER; `chronik backup list` shows them", c.Point)
	}
	var result map[string]any
	path := "/v1/backups/points/" + url.PathEscape(cluster) + "/" + url.PathEscape(index)
	if err := c.Send(a.Ctx, c.Timeout, http.MethodDelete, path, nil, &result); err != nil {
		return err
	}
	if a.JSON {
		return a.PrintJSON(result)
	}
	_, err := fmt.Fprintf(a.Stdout, "Deleted backup %s.\n", c.Point)
	return err
}
