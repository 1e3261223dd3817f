package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// foundAnswer is the part of a search response that the CLI uses.
type foundAnswer struct {
	TimedOut bool  `json:"timed_out"`
	Count    int64 `json:"count"` // of _count
	Shards   struct {
		Failures []struct {
			Shard  int32  `json:"shard"`
			Index  string `json:"index"`
			Reason struct {
				Reason string `json:"reason"`
			} `json:"reason"`
		} `json:"failures"`
	} `json:"_shards"`
	Hits struct {
		Total struct {
			Value    int64  `json:"value"`
			Relation string `json:"relation"`
		} `json:"total"`
		Hits []foundRecord `json:"-"` // see decode
	} `json:"hits"`
	Aggregations json.RawMessage `json:"aggregations"`
	Chronik      struct {
		Snapshot    map[string]map[int32]int64 `json:"snapshot"` // up to which offset each partition was searched
		Unknown     []string                   `json:"unknown_fields"`
		Reading     string                     `json:"reading"`
		Warnings    []string                   `json:"warnings"`
		TopicIDs    map[string]string          `json:"topic_ids"`
		RuleIDs     map[string]string          `json:"rule_ids"`
		Removed     int                        `json:"removed"`      // hits that the page lacks
		SearchAfter json.RawMessage            `json:"search_after"` // set with Removed
	} `json:"_chronik"`
}

// missing describes what a partial response lacks. It is empty for a complete response.
func (a *foundAnswer) missing() string {
	if len(a.Shards.Failures) == 0 {
		return ""
	}
	first := a.Shards.Failures[0]
	text := fmt.Sprintf("%s-%d: %s", first.Index, first.Shard, first.Reason.Reason)
	if more := len(a.Shards.Failures) - 1; more > 0 {
		text += fmt.Sprintf("; and %d more partitions", more)
	}
	return text
}

// refusedError is an error response from a node.
type refusedError struct {
	status       int
	kind, reason string
	body         []byte
}

func (e *refusedError) Error() string { return e.reason }

// literalTopic quotes the name of a topic that the search API would take for all topics, or for an exclusion.
func literalTopic(topics string) string {
	if topics == "_all" || strings.HasPrefix(topics, "-") && !strings.ContainsAny(topics, ",*") {
		return `"` + topics + `"`
	}
	return topics
}

// search sends a _search or _count request. If the node responds with an error, that is a *refusedError.
func (f *httpFlags) search(ctx context.Context, wait time.Duration, topic, endpoint string, values url.Values, body any) (*foundAnswer, error) {
	var found foundAnswer
	path := fmt.Sprintf("/%s/%s?%s", url.PathEscape(literalTopic(topic)), endpoint, values.Encode())
	if err := f.send(ctx, wait, http.MethodPost, path, body, &found); err != nil {
		return nil, err
	}
	if found.TimedOut {
		return nil, errors.New("the search did not finish in time: narrow it with --from, or raise --timeout")
	}
	return &found, nil
}

// send sends a request with an optional JSON body and decodes the response. If the node responds with an error, that is
// a *refusedError.
func (f *httpFlags) send(ctx context.Context, wait time.Duration, method, path string, body, into any) error {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	if body == nil {
		text = nil
	}
	req, err := http.NewRequestWithContext(ctx, method, strings.TrimSuffix(f.HTTP, "/")+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	if !f.now.IsZero() {
		req.Header.Set("Chronik-Now", strconv.FormatInt(f.now.UnixMilli(), 10))
	}
	resp, err := f.do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // the body has been read or is not needed
	read := bytes.NewBuffer(make([]byte, 0, min(max(0, resp.ContentLength), maxHTTP)+bytes.MinRead))
	if _, err := read.ReadFrom(io.LimitReader(resp.Body, maxHTTP)); err != nil {
		return fmt.Errorf("%s: %w", f.HTTP, err)
	}
	answer := read.Bytes()
	if resp.StatusCode/100 != 2 {
		return refusedBy(f.HTTP, resp, answer)
	}
	if found, is := into.(*foundAnswer); is {
		err = found.decode(answer)
	} else {
		err = json.Unmarshal(answer, into)
	}
	if err != nil {
		return fmt.Errorf("%s did not respond like a Chronik node: %w", f.HTTP, err)
	}
	return nil
}

var noSuchIndex = regexp.MustCompile(`^no such index \[(.*)\]$`)

// refusedBy parses an error response. A starting node responds with plain text.
func refusedBy(node string, resp *http.Response, answer []byte) error {
	refused := &refusedError{status: resp.StatusCode, body: answer, reason: fmt.Sprintf("%s: %s", node, resp.Status)}
	var said struct{ Error json.RawMessage }
	if json.Unmarshal(answer, &said) != nil {
		return refused
	}
	var detail struct{ Type, Reason string }
	switch {
	case json.Unmarshal(said.Error, &detail) == nil && detail.Reason != "":
		refused.kind, refused.reason = detail.Type, detail.Reason
	default:
		_ = json.Unmarshal(said.Error, &refused.reason) // on failure, only the status is reported
	}
	if topic := noSuchIndex.FindStringSubmatch(refused.reason); topic != nil {
		refused.reason = missingTopic(topic[1]).Error()
	}
	return refused
}

// explained adds advice to an error response.
func (f *httpFlags) explained(ctx context.Context, wait time.Duration, topic string, err error) error {
	var refused *refusedError
	if !errors.As(err, &refused) || refused.status != http.StatusNotFound {
		return err
	}
	var found struct{ Searchable bool }
	if f.get(ctx, wait, "/v1/topics/"+url.PathEscape(topic), &found) != nil || found.Searchable {
		return err
	}
	return fmt.Errorf("topic %s is not searchable yet. To index its existing and new records, run:\n\n  chronik topic alter %s --set search.enable=true", topic, topic)
}
