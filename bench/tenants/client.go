package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const requestTimeout = time.Minute

// conn is a Kafka connection that retries nothing, so that every error shows. Requests must have their version set.
type conn struct {
	net.Conn
	in *bufio.Reader
}

func (a addresses) dial(tenant string) (*conn, error) {
	nc, err := net.DialTimeout("tcp", a.kafka, requestTimeout)
	if err != nil {
		return nil, err
	}
	c := &conn{nc, bufio.NewReader(nc)}
	var login *kmsg.SASLAuthenticateResponse
	_, err = c.call(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	if err == nil {
		token := "\x00" + tenant + "/" + userName + "\x00" + password
		login, err = call[*kmsg.SASLAuthenticateResponse](c, &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte(token)})
	}
	if err == nil {
		err = kerr.ErrorForCode(login.ErrorCode)
	}
	if err != nil {
		_ = nc.Close()
		return nil, err
	}
	return c, nil
}

func encode(req kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("bench")).AppendRequest(nil, req, 1)
}

func (c *conn) send(frame []byte) error {
	if err := c.SetDeadline(time.Now().Add(requestTimeout)); err != nil {
		return err
	}
	_, err := c.Write(frame)
	return err
}

// receive returns the next response after its correlation id.
func (c *conn) receive() ([]byte, error) {
	var header [8]byte
	if _, err := io.ReadFull(c.in, header[:]); err != nil {
		return nil, err
	}
	body := make([]byte, binary.BigEndian.Uint32(header[:])-4)
	_, err := io.ReadFull(c.in, body)
	return body, err
}

func (c *conn) call(req kmsg.Request) (kmsg.Response, error) {
	if err := c.send(encode(req)); err != nil {
		return nil, err
	}
	body, err := c.receive()
	if err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	if resp.IsFlexible() {
		body = body[1:] // the header's empty tags
	}
	return resp, resp.ReadFrom(body)
}

func call[R kmsg.Response](c *conn, req kmsg.Request) (R, error) {
	resp, err := c.call(req)
	typed, _ := resp.(R)
	return typed, err
}

func (c *conn) createTopic(name string, partitions int32, configs ...string) error {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: 1}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	resp, err := call[*kmsg.CreateTopicsResponse](c, &kmsg.CreateTopicsRequest{
		Version: 4, TimeoutMillis: int32(requestTimeout.Milliseconds()), Topics: []kmsg.CreateTopicsRequestTopic{topic},
	})
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

func produceRequest(topic string, batch []byte) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 7, Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
	}}
}

func (c *conn) produce(topic string, batch []byte) error {
	resp, err := call[*kmsg.ProduceResponse](c, produceRequest(topic, batch))
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// commit commits an offset for the first partitions of a topic.
func (c *conn) commit(group, topic string, partitions int32, offset int64, metadata string) error {
	offsets := kmsg.OffsetCommitRequestTopic{Topic: topic}
	for p := range partitions {
		offsets.Partitions = append(offsets.Partitions,
			kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: offset, LeaderEpoch: -1, Metadata: &metadata})
	}
	resp, err := call[*kmsg.OffsetCommitResponse](c, &kmsg.OffsetCommitRequest{
		Version: 6, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{offsets},
	})
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// search returns the response to a request of the search API, which must succeed.
func (a addresses) search(ctx context.Context, tenant, path, body string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+a.http+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.SetBasicAuth(tenant+"/"+userName, password)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("status %d: %.200s", resp.StatusCode, text)
	}
	return text, err
}
