package cluster

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/wire/record"
)

type LogCmd struct {
	Dump  logDumpCmd  `cmd:"" help:"Verify a segment file and print its batches."`
	Level logLevelCmd `cmd:"" help:"Show or temporarily change the log levels of running nodes."`
}

type logDumpCmd struct {
	File    string `arg:"" help:"A .log file; the node need not run." type:"existingfile"`
	Records bool   `help:"Also print the records of each batch." env:"-"`
}

type dumpedBatch struct {
	Position      int64          `json:"position"`
	BaseOffset    int64          `json:"base_offset"`
	LastOffset    int64          `json:"last_offset"`
	Count         int32          `json:"count"`
	LeaderEpoch   int32          `json:"leader_epoch"`
	Size          int            `json:"size"`
	Codec         string         `json:"codec"`
	MaxTimestamp  int64          `json:"max_timestamp"`
	ProducerID    int64          `json:"producer_id"`
	ProducerEpoch int16          `json:"producer_epoch"`
	BaseSequence  int32          `json:"base_sequence"`
	CRC           string         `json:"crc"`
	Transaction   string         `json:"transaction,omitempty"` // records, commit or abort
	Records       []dumpedRecord `json:"records,omitempty"`
}

type dumpedRecord struct {
	Offset    int64  `json:"offset"`
	Timestamp int64  `json:"timestamp"`
	Key       string `json:"key"`
	Value     string `json:"value"`
}

// Limits for dumping one batch. They are far above what the broker accepts.
const maxDumpBatch = 256 << 20

var dumpLimits = record.Limits{MaxBytes: 1 << 30, MaxRatio: 10_000}

func (c *logDumpCmd) Run(a *client.App) error {
	if !strings.HasSuffix(c.File, ".log") {
		return cmdline.WrongUse("%s is not a segment: its name does not end in .log", c.File)
	}
	f, err := os.Open(c.File)
	if err != nil {
		return err
	}
	batches, err := c.dump(a, bufio.NewReaderSize(f, 1<<20))
	err = errors.Join(err, f.Close())
	if err != nil {
		return fmt.Errorf("%s: %w", c.File, err)
	}
	if !a.JSON {
		_, err = fmt.Fprintf(a.Stdout, "%d batches, no fault found.\n", batches)
	}
	return err
}

// dump prints batches until the end of the file or the first corrupt batch.
func (c *logDumpCmd) dump(a *client.App, r io.Reader) (batches int, err error) {
	var pos, before int64
	buf := make([]byte, record.HeaderSize)
	for next := int64(-1); ; batches++ {
		if _, err := io.ReadFull(r, buf[:record.HeaderSize]); errors.Is(err, io.EOF) {
			return batches, nil
		} else if err != nil {
			return batches, fmt.Errorf("position %d: the file ends inside a batch header", pos)
		}
		size := record.Batch(buf).Size()
		if size < record.HeaderSize || size > maxDumpBatch {
			return batches, fmt.Errorf("position %d: a batch cannot have %d bytes", pos, size)
		}
		buf = append(buf[:record.HeaderSize], make([]byte, size-record.HeaderSize)...)
		if _, err := io.ReadFull(r, buf[record.HeaderSize:]); err != nil {
			return batches, fmt.Errorf("position %d: the file ends inside a batch of %d bytes", pos, size)
		}
		b := record.Batch(buf)
		if err := b.Check(); err != nil {
			return batches, fmt.Errorf("position %d: %w", pos, err)
		}
		if b.BaseOffset() < next {
			return batches, fmt.Errorf("position %d: this batch or the next has a wrong base offset: the next begins at %d, but the log was at %d already",
				before, b.BaseOffset(), next)
		}
		next, before = b.NextOffset(), pos
		if err := c.print(a, pos, b); err != nil {
			return batches, fmt.Errorf("position %d: %w", pos, err)
		}
		pos += int64(size)
	}
}

func (c *logDumpCmd) print(a *client.App, pos int64, b record.Batch) error {
	d := dumpedBatch{
		Position: pos, BaseOffset: b.BaseOffset(), LastOffset: b.LastOffset(), Count: b.Count(), LeaderEpoch: b.LeaderEpoch(),
		Size: b.Size(), Codec: b.Codec().String(), MaxTimestamp: b.MaxTimestamp(), ProducerID: b.ProducerID(),
		ProducerEpoch: b.ProducerEpoch(), BaseSequence: b.BaseSequence(), CRC: fmt.Sprintf("%08x", b.CRC()), Transaction: partInTransaction(b),
	}
	if c.Records && !b.IsControl() {
		err := b.Each(dumpLimits, func(r *record.Record) error {
			d.Records = append(d.Records, dumpedRecord{r.Offset, r.Timestamp, string(r.Key), string(r.Value)})
			return nil
		})
		if err != nil {
			return err
		}
	}
	if a.JSON {
		return a.PrintJSON(d)
	}
	fmt.Fprintf(a.Stdout, "position %d: offsets %d-%d, %d records, %d bytes, %s, epoch %d, producer %d/%d sequence %d, newest %s, crc %s\n",
		d.Position, d.BaseOffset, d.LastOffset, d.Count, d.Size, d.Codec, d.LeaderEpoch, d.ProducerID, d.ProducerEpoch, d.BaseSequence,
		time.UnixMilli(d.MaxTimestamp).UTC().Format(time.RFC3339Nano), d.CRC)
	if d.Transaction != "" {
		fmt.Fprintln(a.Stdout, "  transaction:", d.Transaction)
	}
	for _, r := range d.Records {
		fmt.Fprintf(a.Stdout, "  %d\t%s\t%s\n", r.Offset, a.Inline(r.Key), a.Inline(r.Value))
	}
	return nil
}

// partInTransaction returns a batch's role in its transaction, or "" if it is not transactional.
func partInTransaction(b record.Batch) string {
	switch m, isMarker, _ := b.Marker(); {
	case isMarker && m.Commit:
		return "commit"
	case isMarker:
		return "abort"
	case b.IsTransactional():
		return "records"
	}
	return ""
}
