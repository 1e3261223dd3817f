package savedsearch

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/cluster/fanout"
	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/raftmeta"
)

const peerWait = 2 * time.Second

// PeerPrefix begins a request for ServePeer. No message of package index begins with it.
const PeerPrefix = "\xffsaved:"

// ServePeer returns the results of a tenant's searches on this node.
func (s *Service) ServePeer(body []byte) ([]byte, error) {
	tenant, byName := strings.TrimPrefix(string(body), PeerPrefix), map[string]Result{}
	for key, r := range s.current() {
		if key.Tenant == tenant {
			name := strings.TrimPrefix(key.Name, namePrefix)
			r.Delivery = s.o.Notify.DeliveryOf(groupOf(tenant, name))
			byName[name] = r
		}
	}
	return json.Marshal(byName)
}

// addResults asks the nodes that evaluate the searches of a list.
func (s *Service) addResults(ctx context.Context, img *raftmeta.Image, who index.Principal, list []Search) {
	ctx, cancel := context.WithTimeout(ctx, peerWait)
	defer cancel()
	byNode := map[int32][]*Search{}
	for i := range list {
		if one := &list[i]; one.Window != "" {
			node := evaluatorOf(img, who.Tenant, one.Name)
			one.AlertRule = alertRule(who.Tenant, one.Name, &one.Rule)
			byNode[node] = append(byNode[node], one)
		}
	}
	results := map[int32]map[string]Result{}
	ask := func(ctx context.Context, node int32) (map[string]Result, error) {
		return s.resultsOf(ctx, node, who.Tenant)
	}
	failed := fanout.Ask(ctx, slices.Collect(maps.Keys(byNode)), ask, func(node int32, r map[string]Result) { results[node] = r })
	for node, searches := range byNode {
		for _, one := range searches {
			r, evaluated := results[node][one.Name]
			if failed[node] != nil {
				r.Error = fmt.Sprintf("node %d, which evaluates this search, does not respond", node)
			} else if !evaluated {
				r.Error = "it has not been evaluated yet"
			}
			s.show(who, one, r)
		}
	}
}

func (s *Service) resultsOf(ctx context.Context, node int32, tenant string) (results map[string]Result, err error) {
	body := []byte(PeerPrefix + tenant)
	if node == s.o.NodeID {
		body, err = s.ServePeer(body)
	} else {
		body, err = s.o.Call(ctx, node, body)
	}
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(body, &results)
	return results, err
}

// show sets the result of a search as a user may see it.
func (s *Service) show(who index.Principal, one *Search, r Result) {
	if len(r.Topics) == 0 || slices.ContainsFunc(r.Topics, func(topic string) bool { return !s.mayReadTopic(who, topic) }) {
		for i := range r.Alerts {
			r.Alerts[i].Value = ""
		}
	}
	r.Topics = nil
	one.Last = &r
	switch {
	case !one.isSet():
	case len(r.Alerts) > 0:
		one.State = "firing"
	case r.Count == nil:
		one.State = "unknown"
	default:
		one.State = "ok"
	}
}
