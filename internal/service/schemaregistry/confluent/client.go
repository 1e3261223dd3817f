package confluent

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/wire/serde"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// Client calls a schema registry.
type Client struct {
	URL      string
	Do       func(*http.Request) (*http.Response, error)
	Timeout  time.Duration // of one request
	MaxBytes int64         // of one response
	BuiltIn  bool          // the registry is known to be Chronik's, so requests may use more than the public API
	// CaughtUp is for a task of many requests, after one that has made the built-in registry catch up with the cluster. It
	// then does not wait for that again, as it otherwise does before each list, each write, and each "not found".
	CaughtUp bool
}

// CaughtUpHeader is how a request says Client.CaughtUp.
const CaughtUpHeader = "Chronik-Caught-Up"

// Transport returns a Client.Do for another registry. It follows no redirect, so credentials go only to the given URL.
// userInfo is USER:PASSWORD. Both may be empty.
func Transport(userInfo, caFile string) (func(*http.Request) (*http.Response, error), error) {
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, IdleConnTimeout: 10 * time.Second}
	if caFile != "" {
		pem, err := os.ReadFile(caFile)
		if err != nil {
			return nil, err
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		if !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("%s has no certificate in PEM format", caFile)
		}
	}
	client := &http.Client{
		Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return func(r *http.Request) (*http.Response, error) {
		if user, password, _ := strings.Cut(userInfo, ":"); userInfo != "" {
			r.SetBasicAuth(user, password)
		}
		return client.Do(r)
	}, nil
}

// Call sends body, unless it is nil, and decodes the response into result, unless that is nil. The registry's own
// errors are *Error.
func (c *Client) Call(ctx context.Context, method, path string, body, result any) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	var sent bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&sent).Encode(body); err != nil {
			return err
		}
	}
	r, err := http.NewRequestWithContext(ctx, method, strings.TrimSuffix(c.URL, "/")+path, &sent)
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", ContentType)
	r.Header.Set("Accept", ContentType+", application/json")
	if c.BuiltIn && c.CaughtUp {
		r.Header.Set(CaughtUpHeader, "true")
	}
	resp, err := c.Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // the body has been read or is not needed
	text, err := io.ReadAll(io.LimitReader(resp.Body, c.MaxBytes+1))
	switch refusal := new(Error); {
	case err != nil:
		return fmt.Errorf("read the response of %s: %w", r.URL.Redacted(), err)
	case resp.StatusCode != http.StatusOK && json.Unmarshal(text, refusal) == nil && refusal.Code != 0:
		return &statusError{refusal, resp.StatusCode}
	case resp.StatusCode == http.StatusNotFound: // a wrong URL, or a proxy that has lost its route
		return &statusError{fmt.Errorf("%s %w: %s", r.URL.Redacted(), errForeign, resp.Status), resp.StatusCode}
	case resp.StatusCode != http.StatusOK:
		return &statusError{fmt.Errorf("%s did not respond like a schema registry: %s", r.URL.Redacted(), resp.Status), resp.StatusCode}
	case int64(len(text)) > c.MaxBytes:
		return Errorf(TooLarge, "the response of %s exceeds %d bytes", r.URL.Redacted(), c.MaxBytes)
	case result != nil && json.Unmarshal(text, result) != nil:
		return fmt.Errorf("%s %w: unexpected body", r.URL.Redacted(), errForeign)
	}
	return nil
}

var errForeign = errors.New("did not respond like a schema registry")

type statusError struct {
	error
	status int
}

func (e *statusError) Unwrap() error { return e.error }

// Rejection returns the HTTP status with which a registry has rejected one request. It is 0 for any other error, such as
// an outage, which does not show whether the request is valid.
func Rejection(err error) int {
	status := statusOf(err)
	if errors.Is(err, errForeign) || status >= http.StatusInternalServerError ||
		status == http.StatusRequestTimeout || status == http.StatusTooManyRequests {
		return 0
	}
	return status
}

func statusOf(err error) int {
	if e, ok := errors.AsType[*statusError](err); ok {
		return e.status
	}
	return 0
}

// Get is Call without a body.
func (c *Client) Get(ctx context.Context, path string, result any) error {
	return c.Call(ctx, http.MethodGet, path, nil, result)
}

// Segment returns a subject as part of a path, with its slash.
func Segment(subject string) string {
	if subject == "" {
		return ""
	}
	return "/" + url.PathEscape(subject)
}

// Stored is the format in which Chronik returns a Protobuf schema as it was registered. Other registries fail on it.
const Stored = "stored"

// GetSchema is Get for a schema. The path may have a query.
func (c *Client) GetSchema(ctx context.Context, path string) (*Schema, error) {
	if c.BuiltIn && strings.Contains(path, "?") {
		path += "&format=" + Stored
	} else if c.BuiltIn {
		path += "?format=" + Stored
	}
	s := new(Schema)
	return s, c.Get(ctx, path, s)
}

// Version returns a version of a subject, even a soft-deleted one.
func (c *Client) Version(ctx context.Context, r Reference) (*Schema, error) {
	return c.GetSchema(ctx, fmt.Sprintf("/subjects%s/versions/%d?deleted=true", Segment(r.Subject), r.Version))
}

// Fetch returns a schema, parsed with its references. The Sum of a plain id is schemaid.Missing only if the registry responds
// with the code SchemaNotFound: any other 404 may come from a proxy or a wrong URL.
func (c *Client) Fetch(ctx context.Context, ref schemaid.Ref) (e serde.Entry, err error) {
	if ref == schemaid.OneContext {
		e.Sum, err = c.oneContext(ctx)
		return e, err
	} else if ref.Subject != "" {
		if has, err := c.subjectHas(ctx, ref); !has {
			return e, err
		}
	}
	path := "/schemas/ids/"
	if ref.ID == 0 {
		path = "/schemas/guids/"
	}
	s, err := c.GetSchema(ctx, path+ref.String())
	switch {
	case Is(err, SchemaNotFound), ref.ID == 0 && Is(err, NoRoute): // an older registry without GUIDs
		return e, nil
	case ref.ID == 0 && errors.Is(err, errForeign): // the same, if it responds to a route that all registries have
		return e, c.Get(ctx, "/schemas/types", new([]string))
	case err != nil:
		return e, err
	case s.Text == "":
		return e, fmt.Errorf("%s did not respond like a schema registry: no schema", c.URL)
	}
	home := ""
	if !c.BuiltIn && len(s.References) > 0 {
		home, err = c.homeOf(ctx, ref)
		if err != nil {
			return e, err
		}
	}
	src, err := c.Source(ctx, s, home)
	if err != nil {
		return e, err
	}
	e.Sum, e.Reused = SumOfSchema(sha256.Sum256(fmt.Append(nil, src)), src.Type, src.Text), s.Reused
	e.Schema, e.Err = serde.Parse(src)
	return e, nil
}

// oneContext looks up schemaid.OneContext. A registry without the route has no contexts, but one that denies it may have.
func (c *Client) oneContext(ctx context.Context) (schemaid.Sum, error) {
	var contexts []string
	err := c.Get(ctx, "/contexts", &contexts)
	switch status := statusOf(err); {
	case err == nil && len(contexts) <= 1, status == http.StatusNotFound, status == http.StatusMethodNotAllowed, status == http.StatusNotImplemented:
		return 1, nil
	case isFinal(err):
		err = nil
	}
	return schemaid.Missing, err
}

// subjectHas reports whether the registry confirms the Subject of a Ref. It may qualify its subjects with a context.
func (c *Client) subjectHas(ctx context.Context, ref schemaid.Ref) (bool, error) {
	var uses []Reference
	path := fmt.Sprintf("/schemas/ids/%d/versions?deleted=true", ref.ID)
	if ref.Subject == schemaid.Imported && c.BuiltIn {
		err := c.Get(ctx, path+"&imported=true", &uses)
		if isFinal(err) {
			return false, nil
		}
		return err == nil, err
	}
	if err := c.Get(ctx, path, &uses); err != nil && !isFinal(err) {
		return false, err
	}
	return slices.ContainsFunc(uses, func(use Reference) bool {
		return use.Subject == ref.Subject || strings.HasPrefix(use.Subject, ":.") && strings.HasSuffix(use.Subject, ":"+ref.Subject)
	}), nil
}

// Origin is what the built-in registry knows about the schema ids of a topic.
type Origin struct {
	Copied bool `json:"copied"` // its records come from another cluster
}

// Origin asks the built-in registry about a topic. Release 0.3 lacks the route, and has no copied topics.
func (c *Client) Origin(ctx context.Context, topic string) (origin Origin, _ error) {
	err := c.Get(ctx, "/topics"+Segment(topic)+"/origin", &origin)
	switch {
	case Is(err, NoRoute):
		return Origin{}, nil
	case Is(err, Forbidden): // the user may still read its schemas, so assume the case that needs more checks
		return Origin{Copied: true}, nil
	}
	return origin, err
}

// isFinal reports whether the error of an optional route means that the registry lacks or denies it, unlike an outage.
func isFinal(err error) bool {
	return statusOf(err) == http.StatusNotImplemented || Rejection(err) != 0 || Is(err, TooLarge) || errors.Is(err, errForeign)
}

// SumOf shortens a fingerprint to a Sum that is neither of the special ones.
func SumOf(fingerprint [sha256.Size]byte) schemaid.Sum {
	return schemaid.Sum(binary.BigEndian.Uint64(fingerprint[:])>>1 | 1)
}

// SumOfSchema is SumOf, but differs from what an older release stored if that decoded the records differently.
func SumOfSchema(fingerprint [sha256.Size]byte, schemaType, text string) schemaid.Sum {
	if serde.Revised(schemaType, text) {
		fingerprint = sha256.Sum256(fingerprint[:])
	}
	return SumOf(fingerprint)
}

// Find is Fetch as a serde.Find.
func (c *Client) Find(ctx context.Context, ref schemaid.Ref) (serde.Entry, error) {
	e, err := c.Fetch(ctx, ref)
	if Rejection(err) == http.StatusForbidden { // other schemas may be readable
		return serde.Entry{Err: err}, nil
	}
	return e, err
}
