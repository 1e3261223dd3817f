package client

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

// RejectedError is an error response from a node.
type RejectedError struct {
	Status       int
	Kind, reason string
	Body         []byte
}

func (e *RejectedError) Error() string { return e.reason }

// LiteralTopic quotes the name of a topic that the search API would take for all topics, or for an exclusion.
func LiteralTopic(topics string) string {
	if topics == "_all" || strings.HasPrefix(topics, "-") && !strings.ContainsAny(topics, ",*") {
		return `"` + topics + `"`
	}
	return topics
}

// Send sends a request with an optional JSON body and decodes the response, with the method DecodeResponse if into has
// one. If the node responds with an error, that is a *RejectedError.
func (f *HTTPFlags) Send(ctx context.Context, wait time.Duration, method, path string, body, into any) error {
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
	if !f.Now.IsZero() {
		req.Header.Set("Chronik-Now", strconv.FormatInt(f.Now.UnixMilli(), 10))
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
		return rejectedBy(f.HTTP, resp, answer)
	}
	if decoder, is := into.(interface{ DecodeResponse([]byte) error }); is {
		err = decoder.DecodeResponse(answer)
	} else {
		err = json.Unmarshal(answer, into)
	}
	if err != nil {
		return fmt.Errorf("%s did not respond like a Chronik node: %w", f.HTTP, err)
	}
	return nil
}

var noSuchIndex = regexp.MustCompile(`^no such index \[(.*)\]$`)

// rejectedBy parses an error response. A starting node responds with plain text.
func rejectedBy(node string, resp *http.Response, answer []byte) error {
	refused := &RejectedError{Status: resp.StatusCode, Body: answer, reason: fmt.Sprintf("%s: %s", node, resp.Status)}
	var said struct{ Error json.RawMessage }
	if json.Unmarshal(answer, &said) != nil {
		return refused
	}
	var detail struct{ Type, Reason string }
	switch {
	case json.Unmarshal(said.Error, &detail) == nil && detail.Reason != "":
		refused.Kind, refused.reason = detail.Type, detail.Reason
	default:
		_ = json.Unmarshal(said.Error, &refused.reason) // on failure, only the status is reported
	}
	if topic := noSuchIndex.FindStringSubmatch(refused.reason); topic != nil {
		refused.reason = missingTopic(topic[1]).Error()
	}
	return refused
}

// Explained adds advice to an error response.
func (f *HTTPFlags) Explained(ctx context.Context, wait time.Duration, topic string, err error) error {
	var refused *RejectedError
	if !errors.As(err, &refused) || refused.Status != http.StatusNotFound {
		return err
	}
	var found struct{ Searchable bool }
	if f.Get(ctx, wait, "/v1/topics/"+url.PathEscape(topic), &found) != nil || found.Searchable {
		return err
	}
	return fmt.Errorf("topic %s is not searchable yet. To index its existing and new records, run:\n\n  chronik topic alter %s --set search.enable=true", topic, topic)
}
