package topics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
)

type TxnCmd struct {
	List     txnListCmd     `cmd:"" aliases:"ls" help:"List the transactions that block consumers: hanging ones first, then the oldest."`
	Describe txnDescribeCmd `cmd:"" aliases:"get" help:"Show a transactional id and its newest transaction."`
	Abort    txnAbortCmd    `cmd:"" help:"Abort an open or hanging transaction."`
}

type txnFlags struct {
	client.Flags
	client.BothPorts
}

// txnLine is a transaction of GET /v1/transactions.
type txnLine struct {
	ID            string `json:"id"`
	State         string `json:"state"`
	ProducerID    int64  `json:"producer_id"`
	ProducerEpoch int16  `json:"producer_epoch"`
	Coordinator   int32  `json:"coordinator"`
	TimeoutMS     int32  `json:"timeout_ms"`
	OpenMS        int64  `json:"open_ms"`
	Partitions    []struct {
		Topic       string `json:"topic"`
		Partition   int32  `json:"partition"`
		FirstOffset int64  `json:"first_offset"`
		HeldRecords int64  `json:"held_records"`
	} `json:"partitions"`
	Groups []string `json:"groups"`
}

func (t txnLine) hangs() bool { return t.State == "Hanging" }

func (t txnLine) openFor() time.Duration {
	return (time.Duration(t.OpenMS) * time.Millisecond).Round(100 * time.Millisecond)
}

func (f *txnFlags) ask(a *client.App, path string, into any) error {
	return f.Get(a.Ctx, f.Timeout, "/v1/transactions"+path, into)
}

func (f *txnFlags) list(a *client.App) ([]txnLine, error) {
	var answer struct{ Transactions []txnLine }
	err := f.ask(a, "", &answer)
	return answer.Transactions, err
}

type txnListCmd struct{ txnFlags }

func (c *txnListCmd) Run(a *client.App) error {
	list, err := c.list(a)
	if err != nil {
		return err
	}
	if a.JSON {
		return a.PrintJSON(list)
	}
	out := client.NewTable("ID", "STATE", "PRODUCER", "OPEN FOR", "HELD RECORDS", "PARTITIONS")
	for _, t := range list {
		var held int64
		var names []string
		for _, p := range t.Partitions {
			held, names = held+p.HeldRecords, append(names, fmt.Sprint(p.Topic, ":", p.Partition))
		}
		if len(names) > 3 {
			names = append(names[:3], fmt.Sprint("and ", len(names)-3, " more"))
		}
		out.Add(cmp.Or(t.ID, "-"), t.State, t.ProducerID, t.openFor(), held, strings.Join(names, " "))
	}
	if slices.ContainsFunc(list, txnLine.hangs) {
		defer a.Note("next", "a hanging transaction does not end by itself: `chronik txn abort --producer N` unblocks its consumers")
	}
	return a.PrintTable(out)
}

type txnDescribeCmd struct {
	txnFlags
	ID string `arg:"" help:"The transactional id."`
}

func (c *txnDescribeCmd) Run(a *client.App) error {
	var t txnLine
	segment := strings.ReplaceAll(url.PathEscape(c.ID), ".", "%2E") // the ids . and .. would name another route
	if err := c.ask(a, "/"+segment, &t); err != nil {
		return err
	}
	if a.JSON {
		return a.PrintJSON(t)
	}
	fmt.Fprintf(a.Stdout, "Transaction %s: %s, producer %d in epoch %d, coordinator %d, timeout %v\n",
		t.ID, t.State, t.ProducerID, t.ProducerEpoch, t.Coordinator, time.Duration(t.TimeoutMS)*time.Millisecond)
	if len(t.Groups) > 0 {
		fmt.Fprintf(a.Stdout, "With offsets of %s\n", strings.Join(t.Groups, ", "))
	}
	if len(t.Partitions) == 0 {
		return nil
	}
	fmt.Fprintf(a.Stdout, "Open for %v\n\n", t.openFor())
	out := client.NewTable("TOPIC", "PARTITION", "FIRST OFFSET", "HELD RECORDS")
	for _, p := range t.Partitions {
		out.Add(p.Topic, p.Partition, p.FirstOffset, p.HeldRecords)
	}
	return a.PrintTable(out)
}

type txnAbortCmd struct {
	txnFlags
	client.ConfirmFlags
	ID       string `arg:"" optional:"" help:"The transactional id. Its producer is fenced, as after a timeout."`
	Producer int64  `default:"-1" aliases:"producer-id" help:"Select by producer id, for a hanging transaction that has no transactional id." env:"-"`
}

func (c *txnAbortCmd) Question() string {
	return "Abort the transaction of " + cmp.Or(c.ID, fmt.Sprint("producer ", c.Producer))
}

func (c *txnAbortCmd) Run(a *client.App) error {
	if (c.ID == "") == (c.Producer < 0) {
		return cmdline.WrongUse("name either a transactional id or --producer: `chronik txn list` shows both")
	}
	list, err := c.list(a)
	if err != nil {
		return err
	}
	list = slices.DeleteFunc(list, func(t txnLine) bool { return t.ProducerID != c.Producer && (c.ID == "" || t.ID != c.ID) })
	if len(list) == 0 {
		return errors.New("no such transaction is open: `chronik txn list` shows those that are")
	}
	if list[0].hangs() { // its producer may be healthy and in a later transaction
		list = slices.DeleteFunc(list, func(t txnLine) bool { return !t.hangs() })
	}
	for _, t := range list {
		switch {
		case t.State == "Mirrored":
			err = errors.New("the transaction belongs to the source of a mirror topic: end it there")
		case !t.hangs() && t.State != "Ongoing":
			err = fmt.Errorf("the transaction is decided (%s), and ends when all its partitions have a leader and enough replicas: see `chronik status`", t.State)
		case len(t.Partitions) == 0:
			err = c.fence(a, t)
		default:
			err = c.Admin(a, t.abort)
		}
		if err != nil {
			return err
		}
	}
	if a.JSON {
		return a.PrintJSON(list)
	}
	_, err = fmt.Fprintf(a.Stdout, "Aborted the transaction of producer %d.\n", list[0].ProducerID)
	return err
}

// abort sends the request to the leader of one partition, which aborts the transaction in the others too.
func (t txnLine) abort(ctx context.Context, adm *kadm.Client) error {
	marker := kadm.TxnMarkers{ProducerID: t.ProducerID, ProducerEpoch: t.ProducerEpoch}
	marker.Topics.Add(t.Partitions[0].Topic, t.Partitions[0].Partition)
	producers, err := adm.DescribeProducers(ctx, marker.Topics)
	if err != nil {
		return err
	}
	producers.EachProducer(func(p kadm.DescribedProducer) {
		if p.ProducerID == t.ProducerID {
			marker.CoordinatorEpoch = max(p.CoordinatorEpoch, 0)
		}
	})
	answers, err := adm.WriteTxnMarkers(ctx, marker)
	answers.EachPartition(func(p kadm.TxnMarkersPartitionResponse) { err = errors.Join(err, p.Err) })
	return err
}

// fence aborts a transaction that has nothing but offsets.
func (c *txnAbortCmd) fence(a *client.App, t txnLine) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis, req.ProducerID, req.ProducerEpoch = &t.ID, t.TimeoutMS, t.ProducerID, t.ProducerEpoch
	return c.InTime(a, func(ctx context.Context, cl *kgo.Client) error {
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}
