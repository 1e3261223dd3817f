package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// LastCause remembers why a command's Kafka clients last had to retry. franz-go retries until a time limit, and then reports
// only that. The zero value knows no cause.
type LastCause struct {
	mu        sync.Mutex
	addresses map[string]string // by broker id
	address   string            // at which the failure happened
	text      string
	rejected  bool // it was a response to a produce request, not a failure to connect
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (c *LastCause) OnBrokerConnect(meta kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	address := net.JoinHostPort(meta.Host, strconv.Itoa(int(meta.Port)))
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.addresses == nil {
		c.addresses = map[string]string{}
	}
	c.addresses[fmt.Sprint(meta.NodeID)] = address
	switch {
	case err == nil && !c.rejected && c.address == address:
		c.text = ""
	case err != nil && meta.NodeID >= 0 && !errors.Is(err, context.Canceled): // reach explains a failure at a seed
		c.address, c.rejected = address, false
		c.text = fmt.Sprintf("Broker %d advertises the address %s, and the last attempt to connect there failed: %v\n"+
			"If the broker is running, set its --kafka-advertise to an address that this machine can reach", meta.NodeID, address, err)
	}
}

// Level implements kgo.Logger. Only franz-go's debug log has the errors of the batches that it retries.
func (*LastCause) Level() kgo.LogLevel { return kgo.LogLevelDebug }

var retriedBatch = regexp.MustCompile(`retrying@[^(]*\((.*?)\)}`)

// Log implements kgo.Logger.
func (c *LastCause) Log(_ kgo.LogLevel, message string, fields ...any) {
	if message != "produced" || len(fields) < 4 {
		return
	}
	found := retriedBatch.FindStringSubmatch(fmt.Sprint(fields[3]))
	if found == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.address, c.rejected = c.addresses[fmt.Sprint(fields[1])], true
	c.text = fmt.Sprintf("Broker %v at %s last rejected records with %s\n", fields[1], c.address, found[1])
	if strings.HasPrefix(found[1], kerr.KafkaStorageError.Message) {
		c.text += "Its disk may be full. "
	}
	c.text += "`chronik status` shows the problems of the cluster"
}

// Explain adds the cause to an error that only says that time has run out, or that a connection failed.
func (c *LastCause) Explain(err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	vague := errors.Is(err, kgo.ErrRecordTimeout) || errors.Is(err, kgo.ErrRecordRetries) || errors.Is(err, ErrNoRecords) || errors.As(err, new(net.Error)) ||
		errors.As(err, new(*kadm.ShardErrors))
	if c.text == "" || !vague {
		return err
	}
	return fmt.Errorf("%w\n%s", err, c.text)
}

// ErrNoRecords is the timeout of a consumer, to which LastCause adds the cause.
var ErrNoRecords = errors.New("no record arrived")
