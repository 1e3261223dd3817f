// Package records has the commands that write, read and decode records: produce, consume and schema.
package records

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/load"
)

type ProduceCmd struct {
	client.Flags
	Topic        string   `arg:"" complete:"topic" help:"Topic to produce to; created if the broker allows that."`
	File         string   `arg:"" optional:"" help:"File to read, which may be compressed with gzip, zstd or bzip2. Default: standard input."`
	KeySeparator string   `help:"Split each line into key and value at the first occurrence." placeholder:"STRING" env:"-"`
	KeyColumn    string   `help:"Column of a CSV file that is also the key of each record." placeholder:"NAME" env:"-"`
	Delimiter    string   `help:"Character between the cells of a CSV file, or tab. Default: tab for a .tsv file, else guessed from the header row." placeholder:"CHAR" env:"-"`
	Decimal      string   `default:"auto" enum:"auto,point,comma,none" help:"Decimal mark of the numbers in a CSV file: point, comma, or none to keep cells such as 12,5 and 1,250 as text. Default: as the cells show." placeholder:"MARK" env:"-"`
	NoQuotes     bool     `help:"Quotation marks in a CSV file are ordinary characters, as in most TSV files." env:"-"`
	HeaderRow    bool     `help:"The first row of a CSV file has the column names, even if they look like data." env:"-"`
	Tombstones   bool     `short:"Z" aliases:"tombstone" help:"Produce a tombstone (a null value) where the value is empty." env:"-"`
	Header       []string `short:"H" sep:"none" help:"Header of every record, repeatable." placeholder:"KEY=VALUE" env:"-"`
	Partition    int32    `short:"p" default:"-1" help:"Partition to produce to; -1: by key, or spread." env:"-"`
	Acks         string   `default:"all" enum:"all,1,0" help:"all, 1 or 0." env:"-"`
	Compression  string   `short:"z" default:"none" enum:"none,gzip,snappy,lz4,zstd" help:"none, gzip, snappy, lz4 or zstd." env:"-"`
	Input        string   `default:"text" enum:"text,bytes,whole,json,csv" help:"text: one record per line, in UTF-8 or UTF-16. bytes: lines that end with a line feed, unchanged. whole: the whole input as one record. json: records with their keys, from consume --json, search --json, the console's export, kcat -J or rpk. csv: rows as JSON objects, with the header row as keys. Default: csv for a .csv or .tsv file, each element of a JSON array, each indented JSON object, or else text." placeholder:"FORM" env:"-"`
	encodeFlags

	reader *load.Reader `kong:"-"`
}

func (c *ProduceCmd) ReadsStdin() bool { return c.File == "" || c.File == "-" }

func (c *ProduceCmd) Run(a *client.App) error {
	if ext := load.Extension(c.File); !a.Given["input"] && c.KeySeparator == "" && (ext == ".csv" || ext == ".tsv") {
		c.Input = "csv"
	}
	if c.Delimiter == "tab" || c.Delimiter == `\t` || c.Delimiter == "" && c.Input == "csv" && load.Extension(c.File) == ".tsv" {
		c.Delimiter = "\t"
	}
	typed := c.ReadsStdin() && cmdline.HasTerminal(a.Stdin)
	c.reader = &load.Reader{
		Input: c.Input, File: c.File, KeySeparator: c.KeySeparator, KeyColumn: c.KeyColumn, Delimiter: c.Delimiter, NoQuotes: c.NoQuotes,
		HeaderRow: c.HeaderRow, Decimal: c.Decimal, Tombstones: c.Tombstones, HasKeySchema: c.KeySchema != "", Typed: typed,
		DetectJSON: !typed && (c.Input == "json" || !a.Given["input"] && c.KeySeparator == ""),
	}
	options, err := c.options()
	if err != nil {
		return err
	}
	var from io.Reader
	if !c.ReadsStdin() {
		file, err := os.Open(c.File)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }() // it was only read
		from = file
		info, err := file.Stat()
		c.reader.Regular = err == nil && info.Mode().IsRegular()
	}
	var batchBytes atomic.Int32 // the client asks for it with the first record
	batchBytes.Store(defaultBatchBytes)
	cl, err := c.Connect(a, append(options, kgo.WithLogger(&a.Cause), kgo.ProducerBatchMaxBytesFn(func(string) int32 { return batchBytes.Load() }))...)
	if err != nil {
		return err
	}
	defer cl.Close()
	batchBytes.Store(c.batchBytes(a.Ctx, cl))
	c.reader.Compacted = c.Input == "json" && strings.Contains(c.topicConfigs(a.Ctx, cl)["cleanup.policy"], "compact")
	encoded, err := c.encoding(a)
	if err != nil {
		return err
	}
	if from == nil {
		from = a.Input() // after a password that came first
	}
	sent := newLedger()
	err = c.produce(a, cl, readInput(func() load.Next { return encoded(c.reader.Records(from)) }), sent)
	c.printNotes(a, sent) // also after an error, because the earlier records are stored
	if err != nil {
		if errors.Is(err, kerr.InvalidRecord) { // the client does not pass on the broker's message
			err = fmt.Errorf("%w\n%s", err, c.demands(c.topicConfigs(a.Ctx, cl)))
		}
		return c.explained(err, sent)
	}
	if a.JSON {
		return a.PrintJSON(map[string]any{"topic": c.Topic, "records": sent.records})
	}
	_, err = fmt.Fprintf(a.Stderr, "Produced %s to %s.\n", client.Counted(sent.records, "record"), c.Topic)
	return err
}

// printNotes says what was unusual about the input.
func (c *ProduceCmd) printNotes(a *client.App, sent *ledger) {
	if shape := c.reader.Shape(); shape != "" && c.Input == "text" {
		a.Note("note", fmt.Sprintf("The input was read as %s. --input text makes a record of each line, and --input whole of everything.", shape))
	}
	for _, text := range c.reader.Warnings() {
		a.Note("warning", text)
	}
	a.Note("warning", sent.odd)
}

// defaultBatchBytes is the default of max.message.bytes.
const defaultBatchBytes = 1048588

// batchBytes returns the largest batch that the topic takes. It is the default if the topic does not exist yet, or if the
// user may not describe its configs.
func (c *ProduceCmd) batchBytes(ctx context.Context, cl *kgo.Client) int32 {
	if n, err := strconv.Atoi(c.topicConfigs(ctx, cl)["max.message.bytes"]); err == nil {
		return int32(min(max(n, 512), 2*load.MaxLine)) // the least that the client accepts
	}
	return defaultBatchBytes
}

// topicConfigs is empty if the topic cannot be described.
func (c *ProduceCmd) topicConfigs(ctx context.Context, cl *kgo.Client) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, min(c.Timeout, 2*time.Second))
	defer cancel()
	described, _ := kadm.NewClient(cl).DescribeTopicConfigs(ctx, c.Topic)
	configs := map[string]string{}
	for _, topic := range described {
		for _, config := range topic.Configs {
			configs[config.Key] = config.MaybeValue()
		}
	}
	return configs
}

// demands describes what a topic with these configs requires of a record.
func (c *ProduceCmd) demands(configs map[string]string) string {
	var all []string
	for _, part := range [][2]string{{"key", "--key-schema"}, {"value", "--schema"}} {
		if !strings.EqualFold(configs["confluent."+part[0]+".schema.validation"], "true") {
			continue
		}
		subject := "the subject " + c.Topic + "-" + part[0]
		if strategy := configs["confluent."+part[0]+".subject.name.strategy"]; strings.Contains(strategy, "RecordName") {
			subject = "the subject that " + strategy + " gives"
		}
		all = append(all, fmt.Sprintf("each %s must have a schema of %s (see %s)", part[0], subject, part[1]))
	}
	if len(all) > 0 && strings.EqualFold(configs["schema.validation.payload"], "true") {
		all = append(all, "the payload must match its schema")
	}
	if strings.Contains(configs["cleanup.policy"], "compact") {
		all = append(all, "each record must have a key")
	}
	if len(all) == 0 {
		return "The topic may validate schemas (see --schema), or be compacted and need keys"
	}
	return "In this topic " + strings.Join(all, ", and ") + "."
}

// produce sends what comes until the input ends, a record fails, or the command is interrupted, and waits for the responses.
func (c *ProduceCmd) produce(a *client.App, cl *kgo.Client, in <-chan inputRecord, sent *ledger) error {
	var progress <-chan time.Time
	if a.Attended && (c.File != "" || !cmdline.HasTerminal(a.Stdin)) {
		progress = time.Tick(client.ProgressEvery)
	}
	for ctx, shown := a.Ctx, 0; ; {
		select {
		case <-progress:
			if sent.records > shown {
				shown = sent.records
				a.Note("progress", client.Counted(shown, "record")+" read")
			}
		case <-ctx.Done(): // unsent records fail now; those in flight get a moment to finish
			wait, cancel := context.WithTimeout(context.WithoutCancel(ctx), client.InterruptGrace/3)
			defer cancel()
			_ = cl.Flush(wait) // on a timeout, some lines stay unconfirmed
			return context.Cause(ctx)
		case <-sent.failed:
			return errors.Join(cl.AbortBufferedRecords(ctx), sent.failure())
		case next, more := <-in:
			for waiting := len(in); ; waiting-- { // a select for each record would be a tenth of the cost
				if !more || next.err != nil {
					sent.read = max(sent.read, next.line-1)
					return errors.Join(cl.Flush(ctx), sent.failure(), next.err)
				}
				if sent.odd == "" && c.Input == "text" && c.Schema == "" {
					sent.odd = load.Oddity(next.line, next.record.Value)
				}
				c.send(ctx, cl, c.completed(next.record), sent.add(next.line, next.record.Value))
				if waiting == 0 || sent.failure() != nil {
					break
				}
				next, more = <-in
			}
		}
	}
}

// send produces a record within --timeout. The client's own delivery timeout counts from a record's timestamp, so it
// cannot be used for records that have their own timestamp.
func (c *ProduceCmd) send(ctx context.Context, cl *kgo.Client, r *kgo.Record, done func(*kgo.Record, error)) {
	if c.Input != "json" {
		cl.Produce(ctx, r, done)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	cl.Produce(ctx, r, func(r *kgo.Record, err error) {
		defer cancel()
		if errors.Is(err, context.DeadlineExceeded) {
			err = kgo.ErrRecordTimeout
		}
		done(r, err)
	})
}

// explained adds advice on how to resume to an error.
func (c *ProduceCmd) explained(err error, sent *ledger) error {
	if errors.Is(err, context.Canceled) || errors.As(err, new(cmdline.Interruption)) {
		err = errors.New("interrupted") // the node did not fail
	}
	if errors.Is(err, kerr.ClusterAuthorizationFailed) { // an idempotent producer needs the permission before it names a topic
		err = fmt.Errorf("not authorized: producing needs the Write permission on topic %s", c.Topic)
	}
	if errors.Is(err, kerr.PolicyViolation) { // the client does not pass on the broker's message
		err = fmt.Errorf("%w\nThe topic is a read-only mirror, which `chronik mirror status` shows. Or a limit is reached, "+
			"such as the tenant's storage_bytes or partitions, which the node's log names", err)
	}
	state := sent.state(c.Acks == "0")
	if c.Input == "csv" {
		state += " The input must start with the header row again."
	}
	if c.reader.Shape() != "" {
		state += " Each JSON value or array element counts as one line."
	}
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		err = fmt.Errorf("topic %s does not exist, and the broker did not create it; run `chronik topic create %[1]s`", c.Topic)
	}
	return fmt.Errorf("%w\n%s", err, state)
}

func (c *ProduceCmd) options() ([]kgo.Opt, error) {
	codecs := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}
	options := []kgo.Opt{
		kgo.DefaultProduceTopic(c.Topic), kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(codecs[c.Compression]),
		kgo.AllowIdempotentProduceCancellation(), // or the client waits forever for a node that died with a request
	}
	if c.Input != "json" {
		options = append(options, kgo.RecordDeliveryTimeout(c.Timeout))
	}
	switch c.Acks {
	case "1":
		options = append(options, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	case "0":
		options = append(options, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	}
	if c.Partition >= 0 {
		options = append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	} else if c.Input == "json" {
		options = append(options, kgo.RecordPartitioner(sourcePartitioner{warn: c.reader.Warn}))
	}
	if structured := c.Input == "json" || c.Input == "csv"; structured && c.KeySeparator != "" || c.KeyColumn != "" && c.Input != "csv" {
		return nil, cmdline.WrongUse("--key-separator is for lines of text, and --key-column for --input csv")
	}
	if (c.Delimiter != "" || c.NoQuotes || c.Decimal != "auto") && c.Input != "csv" || len(c.Delimiter) > 1 || strings.ContainsAny(c.Delimiter, "\"\r\n") {
		return nil, cmdline.WrongUse("--delimiter, --decimal and --no-quotes are for --input csv, and the delimiter is one ASCII character")
	}
	for _, h := range c.Header {
		if !strings.Contains(h, "=") {
			return nil, cmdline.WrongUse("--header %q is not KEY=VALUE", h)
		}
	}
	return options, nil
}

// completed applies the flags that affect every record.
func (c *ProduceCmd) completed(r *kgo.Record) *kgo.Record {
	if c.Partition >= 0 {
		r.Partition = c.Partition
	}
	if c.Tombstones && len(r.Value) == 0 {
		r.Value = nil
	}
	for _, h := range c.Header {
		key, value, _ := strings.Cut(h, "=")
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: key, Value: []byte(value)})
	}
	return r
}

type inputRecord struct {
	record *kgo.Record
	line   int
	err    error // ends the input
}

// readInput opens and reads the input on a goroutine of its own, because a read from a terminal cannot be interrupted.
// If the records are no longer taken, it ends with the process.
func readInput(open func() load.Next) <-chan inputRecord {
	records := make(chan inputRecord, 256)
	go func() {
		defer close(records)
		for next := open(); ; {
			record, line, err := next()
			if err == io.EOF {
				return
			}
			if err != nil && line > 0 {
				err = fmt.Errorf("line %d: %w", line, err)
			}
			records <- (inputRecord{record, line, err})
			if err != nil {
				return
			}
		}
	}()
	return records
}
