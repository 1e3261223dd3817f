package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
)

// httpFlags are the clientFlags that concern the HTTP port.
type httpFlags struct {
	HTTP string `name:"http" default:"http://127.0.0.1:6092" type:"node-url" help:"HTTP address of a node. One of the two addresses is enough: the other is discovered." placeholder:"URL"`

	client      *http.Client                            `kong:"-"`
	credentials func() (user, password string, _ error) `kong:"-"` // nil for anonymous requests
	unreachable error                                   `kong:"-"` // set if HTTP is not the address of the selected cluster
}

// useHTTP sets up requests as the flags say. With TLS flags they never go out in plaintext, whatever the URL says.
func (f *clientFlags) useHTTP(a *app) (err error) {
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment}
	if f.TLSCA != "" {
		transport.TLSClientConfig, err = f.tls()
		if err != nil {
			return err
		}
	}
	f.HTTP = f.secured(f.HTTP)
	f.client = &http.Client{Transport: transport, CheckRedirect: func(next *http.Request, earlier []*http.Request) error {
		if len(earlier) >= 10 || earlier[0].URL.Scheme == "https" && next.URL.Scheme != "https" {
			return http.ErrUseLastResponse
		}
		return nil
	}}
	user, err := f.name()
	if user != "" {
		f.credentials = func() (string, string, error) {
			password, err := f.password(a)
			return user, string(password), err
		}
	}
	return err
}

// secured changes a URL to HTTPS if the flags require TLS.
func (f *loginFlags) secured(url string) string {
	if _, rest, ok := strings.Cut(url, "://"); ok && f.TLSCA != "" {
		return "https://" + rest
	}
	return url
}

func (f *httpFlags) do(req *http.Request) (*http.Response, error) {
	if f.unreachable != nil {
		return nil, f.unreachable
	}
	if f.credentials != nil {
		user, password, err := f.credentials()
		if err != nil {
			return nil, err
		}
		req.SetBasicAuth(user, password)
	}
	resp, err := cmp.Or(f.client, http.DefaultClient).Do(req)
	if err != nil {
		return nil, fmt.Errorf("%w\n%s", err, noHTTP)
	}
	return resp, nil
}

// maxHTTP bounds the size of an HTTP response.
const maxHTTP = 64 << 20

// noHTTP is the advice to print when no node responds.
const noHTTP = "Is a node running? Start it with `chronik serve`, or name another with --http"

// get requests a path and decodes the JSON response.
func (f *httpFlags) get(ctx context.Context, wait time.Duration, path string, into any) error {
	body, err := f.read(ctx, wait, path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("%s did not respond like a Chronik node: %w", f.HTTP, err)
	}
	return nil
}

// read requests a path and returns the raw response.
func (f *httpFlags) read(ctx context.Context, wait time.Duration, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(f.HTTP, "/")+path, nil)
	if err != nil {
		return nil, err
	}
	resp, err := f.do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }() // the body has been read or is not needed
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxHTTP))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.HTTP, err)
	}
	if resp.StatusCode != http.StatusOK {
		var said struct{ Error string }
		_ = json.Unmarshal(body, &said) // the body may not come from a node
		err := fmt.Errorf("%s%s: %s: %s", f.HTTP, path, resp.Status, said.Error)
		if resp.StatusCode == http.StatusServiceUnavailable {
			return nil, unavailableError{err}
		}
		return nil, err
	}
	return body, nil
}

// unavailableError is the response of a node that is starting or stopping.
type unavailableError struct{ error }

// clusterState is what the command line needs of GET /v1/cluster.
type clusterState struct {
	ClusterID  string        `json:"cluster_id"`
	Node       int32         `json:"node"` // the node that responded
	Controller int32         `json:"controller"`
	Votes      *voteState    `json:"votes"` // nil from a node of an older release
	Brokers    []brokerState `json:"brokers"`
	Topics     int           `json:"topics"`
	Partitions int           `json:"partitions"`
	Counts     struct {
		UnderReplicated int `json:"under_replicated"`
		Offline         int `json:"offline"`
		UnderMinISR     int `json:"under_min_isr"`
		Reassignments   int `json:"reassignments"`
		Incomplete      int `json:"incomplete"`
	} `json:"counts"`
	Incomplete []struct {
		Topic             string
		Partition, Broker int32
	} `json:"incomplete"`

	SingleReplicaTopics int      `json:"single_replica_topics"`
	StoreProblems       []string `json:"store_problems"`
	StoreWarnings       []string `json:"store_warnings"`
	StartupWarnings     []string `json:"startup_warnings"`
	MirrorTopics        int      `json:"mirror_topics"`
	DeadLettersOwed     int64    `json:"dead_letters_owed"`

	mirrorWarnings []string
}

type brokerState struct {
	ID           int32   `json:"id"`
	State        string  `json:"state"`
	Host         string  `json:"host"`
	Port         int32   `json:"port"`
	Rack         string  `json:"rack"`
	Draining     bool    `json:"draining"`
	Leaders      int     `json:"leaders"`
	Replicas     int     `json:"replicas"`
	Coordinators int     `json:"coordinators"`
	Needed       *string `json:"needed,omitempty"` // nil from a node of an older release
	Outage       string  `json:"outage,omitempty"`
	Immovable    *int    `json:"immovable,omitempty"` // nil from a node of release 0.4 or earlier
}

func (f *httpFlags) cluster(ctx context.Context, wait time.Duration) (state clusterState, err error) {
	return state, f.get(ctx, wait, "/v1/cluster", &state)
}

func (s *clusterState) broker(id int32) (b brokerState, ok bool) {
	for _, b := range s.Brokers {
		if b.ID == id {
			return b, true
		}
	}
	return b, false
}

// troubles lists why a cluster is unhealthy. It is empty for a healthy cluster.
func (s *clusterState) troubles() []string {
	var list []string
	add := func(n int, text string) {
		if n > 0 {
			list = append(list, fmt.Sprintf(text, n))
		}
	}
	if trouble := s.Votes.trouble(s.Controller >= 0); trouble != "" {
		list = append(list, trouble)
	}
	inactive := 0
	for _, b := range s.Brokers {
		if b.State != "active" {
			inactive++
		}
	}
	add(inactive, "brokers not active: %d")
	add(s.Counts.Offline, "partitions without a leader: %d")
	add(s.Counts.UnderMinISR, "partitions with too few replicas in sync for acks=all: %d")
	add(s.Counts.UnderReplicated, "partitions with replicas out of sync: %d")
	add(s.Counts.Incomplete, "partitions that lack records which no replica has: %d, listed in missing-records.json in a data directory")
	if len(s.Incomplete) > 0 {
		p := s.Incomplete[0]
		list = append(list, fmt.Sprintf("one is %s:%d on node %d, so check that node's --data-dir and its mount", escape(p.Topic, ""), p.Partition, p.Broker))
	}
	return append(list, s.StoreProblems...)
}

// warnings lists risks that do not make a cluster unhealthy.
func (s *clusterState) warnings() []string {
	list := append([]string{}, s.Votes.warnings(s.Brokers)...)
	if s.SingleReplicaTopics > 0 && len(s.Brokers) > 1 {
		list = append(list, fmt.Sprintf("topics with a single replica: %d. They lose their records if one disk fails; add replicas with `chronik topic alter --replication-factor`",
			s.SingleReplicaTopics))
	}
	if s.DeadLettersOwed > 0 {
		list = append(list, fmt.Sprintf("dead letters that share groups have not written yet: %d. If this lasts, see `chronik group describe` and the leaders' logs",
			s.DeadLettersOwed))
	}
	return append(list, slices.Concat(s.StartupWarnings, s.StoreWarnings, s.mirrorWarnings)...)
}

func (s *clusterState) table() *table {
	t := newTable("BROKER", "STATE", "ADDRESS", "RACK", "LEADERS", "REPLICAS", "DRAINING")
	for _, b := range s.Brokers {
		name := fmt.Sprint(b.ID)
		if b.ID == s.Controller {
			name += "*"
		}
		draining := "no"
		if b.Draining {
			draining = "yes"
		}
		t.add(name, b.State, fmt.Sprintf("%s:%d", b.Host, b.Port), b.Rack, b.Leaders, b.Replicas, draining)
	}
	return t
}
