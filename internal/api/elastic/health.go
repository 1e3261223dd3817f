package elastic

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

// The states of a topic, by Elasticsearch's names, from the worst to the best.
const (
	red    = "red"    // a partition has no index on any node: its records are not found
	yellow = "yellow" // no node has a complete index of a partition
	green  = "green"
)

var states = []string{red, yellow, green}

// stateOf returns the health of a topic's index.
func stateOf(t index.TopicStatus) (state string, missing int) {
	state = green
	for p := range t.Topic.Partitions {
		found, whole := false, false
		for _, s := range t.Shards {
			if int(s.Partition) == p {
				found = true
				whole = whole || s.Complete()
			}
		}
		switch {
		case !found:
			state = red
			missing++
		case !whole && state == green:
			state = yellow
		}
	}
	return state, missing
}

// healthPause is the polling interval of a request that waits for a health status.
const healthPause = 200 * time.Millisecond

// health responds with 408 if the requested status is not reached in time, as Elasticsearch does.
func (h *handler) health(ctx context.Context, q *request) (reply, error) {
	satisfied, err := q.healthCondition()
	if err != nil {
		return reply{}, err
	}
	wait := 30 * time.Second
	if text := q.values.Get("timeout"); text != "" {
		wait, err = time.ParseDuration(text)
		if err != nil || wait < 0 {
			return reply{}, dsl.Errorf(dsl.IllegalArgument, "[timeout] must be a duration like 30s, found [%s]", text)
		}
		wait = min(wait, q.settings.Request.MaxTimeout)
	}
	for end := h.Now().Add(wait); ; {
		topics, err := h.topics(ctx, q, "level", "timeout", "wait_for_status", "wait_for_nodes", "wait_for_active_shards",
			"wait_for_events", "wait_for_no_relocating_shards", "wait_for_no_initializing_shards")
		if err != nil {
			return reply{}, err
		}
		c := h.healthNow(q, topics)
		if satisfied(c) {
			return reply{status: http.StatusOK, body: marshal(c)}, nil
		}
		if left := end.Sub(h.Now()); left <= 0 || deadline.Sleep(ctx, min(left, healthPause)) != nil {
			c.TimedOut = true
			return reply{status: http.StatusRequestTimeout, body: marshal(c)}, nil
		}
	}
}

func (h *handler) healthNow(q *request, topics []index.TopicStatus) clusterHealth {
	c := healthOf(topics)
	c.Nodes = len(h.brokers(q))
	c.DataNodes = c.Nodes
	if h.Isolated != nil && h.Isolated() { // its view is stale, and writes fail
		c.Status = red
	}
	return c
}

// healthCondition returns what a request waits for. The counts of pending tasks and of relocating and initializing
// shards are always 0, so there is never a wait for those.
func (q *request) healthCondition() (func(clusterHealth) bool, error) {
	least, most, err := nodeRange(cmp.Or(q.values.Get("wait_for_nodes"), ">=0"))
	for _, err := range []error{
		err, q.only("wait_for_status", states...), q.only("level", "cluster"),
		q.only("wait_for_events", "immediate", "urgent", "high", "normal", "low", "languid"),
		q.only("wait_for_no_relocating_shards", "", "true", "false"),
		q.only("wait_for_no_initializing_shards", "", "true", "false"),
	} {
		if err != nil {
			return nil, err
		}
	}
	active := cmp.Or(q.values.Get("wait_for_active_shards"), "0")
	shards, err := strconv.ParseUint(active, 10, 31)
	if err != nil && active != "all" {
		return nil, dsl.Errorf(dsl.IllegalArgument, "[wait_for_active_shards] must be a number or [all], found [%s]", active)
	}
	status := slices.Index(states, q.values.Get("wait_for_status"))
	return func(c clusterHealth) bool {
		return slices.Index(states, c.Status) >= status && least <= c.Nodes && c.Nodes <= most &&
			c.Shards >= int(shards) && (active != "all" || c.Unassigned == 0)
	}, nil
}

// nodeRange reads wait_for_nodes: 3, >=3, <3, ge(3) and so on. Both ends are included.
func nodeRange(text string) (least, most int, err error) {
	number := strings.TrimLeft(text, "<>=gelt(")
	operator := text[:len(text)-len(number)]
	if strings.HasSuffix(operator, "(") {
		number = strings.TrimSuffix(number, ")")
	}
	n, err := strconv.ParseUint(number, 10, 16)
	if err == nil {
		switch n := int(n); operator {
		case "":
			return n, n, nil
		case ">=", "ge(":
			return n, math.MaxInt, nil
		case ">", "gt(":
			return n + 1, math.MaxInt, nil
		case "<=", "le(":
			return 0, n, nil
		case "<", "lt(":
			return 0, n - 1, nil
		}
	}
	return 0, 0, dsl.Errorf(dsl.IllegalArgument, "[wait_for_nodes] must be like 3, >=3 or le(3), found [%s]", text)
}

// clusterHealth is Elasticsearch's response to _cluster/health.
type clusterHealth struct {
	ClusterName   string  `json:"cluster_name"`
	Status        string  `json:"status"`
	TimedOut      bool    `json:"timed_out"`
	Nodes         int     `json:"number_of_nodes"`
	DataNodes     int     `json:"number_of_data_nodes"`
	Partitions    int     `json:"active_primary_shards"`
	Shards        int     `json:"active_shards"`
	Unassigned    int     `json:"unassigned_shards"`
	PercentActive float64 `json:"active_shards_percent_as_number"`

	UnassignedPrimaries int `json:"unassigned_primary_shards"`
	// Always 0: typed clients require them.
	Delayed      int `json:"delayed_unassigned_shards"`
	Initializing int `json:"initializing_shards"`
	Relocating   int `json:"relocating_shards"`
	Pending      int `json:"number_of_pending_tasks"`
	InFlight     int `json:"number_of_in_flight_fetch"`
	QueueMillis  int `json:"task_max_waiting_in_queue_millis"`
}

func healthOf(topics []index.TopicStatus) clusterHealth {
	c := clusterHealth{ClusterName: clusterName, Status: green, PercentActive: 100}
	for _, t := range topics {
		state, missing := stateOf(t)
		c.Status = states[min(slices.Index(states, c.Status), slices.Index(states, state))]
		c.Unassigned += missing
		c.Partitions += len(t.Topic.Partitions) - missing
		c.Shards += len(t.Shards)
	}
	c.UnassignedPrimaries = c.Unassigned
	if c.Unassigned > 0 {
		c.PercentActive = 100 * float64(c.Shards) / float64(c.Shards+c.Unassigned)
	}
	return c
}
