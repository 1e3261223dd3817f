package schemas

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// TestSearchFollowsImportsAndDeletes imports half of the versions after their records, and then deletes a third of all
// permanently. Each time, every node must answer as a scan with the schemas that exist then.
func TestSearchFollowsImportsAndDeletes(t *testing.T) {
	all := start(t, true)
	must(t, all.registry(1).SetMode(all.ctx, sr.ModeImport)[0].Err)
	for i, topic := range slices.Sorted(maps.Keys(formats)) {
		t.Run(topic, func(t *testing.T) {
			c := &cluster{all.Fleet, t, all.ctx, all.kafka, all.binary}
			var ids []int
			codecs, known := map[int]codec{}, map[int]bool{}
			for v := range versions {
				ids = append(ids, 100*(i+1)+v)
				codecs[ids[v]] = formats[topic](t, v)
			}
			importFrom := func(first int) {
				for v := first; v < versions; v += 2 {
					client := c.registry(int32(v%3 + 1))
					_, err := client.RegisterSchema(c.ctx, topic+"-value", codecs[ids[v]].schema, ids[v], v+1)
					must(t, err)
					known[ids[v]] = true
				}
			}
			c.createPlainTopic(topic)
			importFrom(0)
			records := orders(t, topic, ids, codecs)
			must(t, c.kafka.ProduceSync(c.ctx, records...).FirstErr())
			c.compareKnown(records, codecs, known)

			c.handOverIndexing(topic)
			importFrom(1)
			c.compareKnown(records, codecs, known)

			for v := 0; v < versions; v += 3 {
				for _, how := range []sr.DeleteHow{sr.SoftDelete, sr.HardDelete} {
					must(t, c.registry(int32(v%2+1)).DeleteSchema(c.ctx, topic+"-value", v+1, how))
				}
				delete(known, ids[v])
			}
			c.compareKnown(records, codecs, known)
		})
	}
}

// handOverIndexing adds two replicas to a topic, and waits until its leader leaves the indexing to them. The leader
// keeps an index of all records that it will not rebuild.
func (c *cluster) handOverIndexing(topic string) {
	admin := kadm.NewClient(c.kafka)
	topics, err := admin.ListTopics(c.ctx, topic)
	must(c.t, err)
	leader := topics[topic].Partitions[0].Leader
	lag := fmt.Sprintf(`chronik_search_lag_seconds{topic=%q}`, topic) // only a node that indexes the topic has it
	_, err = c.Node(leader).Metric(c.ctx, lag)
	must(c.t, err)
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign(topic, 0, []int32{leader, leader%3 + 1, (leader+1)%3 + 1})
	moved, err := admin.AlterPartitionAssignments(c.ctx, move)
	must(c.t, errors.Join(err, moved.Error()))
	must(c.t, fleet.Eventually(c.ctx, func() error {
		if _, err := c.Node(leader).Metric(c.ctx, lag); err == nil || !strings.Contains(err.Error(), "has no metric") {
			return fmt.Errorf("the leader still indexes %s: %v", topic, err)
		}
		return nil
	}))
}

// compareKnown compares searches with a scan of the records whose schema is known. The other records must appear as
// undecoded hits.
func (c *cluster) compareKnown(records []*kgo.Record, codecs map[int]codec, known map[int]bool) {
	topic := records[0].Topic
	all := scan(c.t, slices.DeleteFunc(slices.Clone(records), func(r *kgo.Record) bool {
		id, _, _ := new(sr.ConfluentHeader).DecodeID(r.Value)
		return !known[id]
	}), codecs)
	asked := orderQueries()
	maps.DeleteFunc(asked, func(query string, matches func(map[string]any) bool) bool {
		// The first two also find undecoded records. The last field is in the last version only.
		return query == "*" || strings.HasPrefix(query, "kettle") ||
			!slices.ContainsFunc(slices.Collect(maps.Values(all)), matches)
	})
	asked["_exists_:name"] = func(map[string]any) bool { return true }
	c.awaitSchemas(codecs, known)
	c.compare(topic, all, asked)
	for _, node := range c.Nodes() {
		hits := c.search(node.ID, topic, "*")
		if len(hits) != len(records) {
			c.t.Errorf("node %d has %d of %d records", node.ID, len(hits), len(records))
		}
		for _, h := range hits {
			missing := strings.Contains(fmt.Sprint(h.Fields.Undecoded), "not in the registry")
			if missing != (all[h.ID] == nil) {
				c.t.Fatalf("node %d has %+v, and the scan %v", node.ID, h, all[h.ID])
			}
		}
	}
	c.t.Logf("%d of %d records have a schema; %d queries on each node", len(all), len(records), len(asked))
}

// awaitSchemas waits until every node has exactly the known ones of some ids.
func (c *cluster) awaitSchemas(codecs map[int]codec, known map[int]bool) {
	for _, node := range c.Nodes() {
		client := c.registry(node.ID)
		for id := range codecs {
			must(c.t, fleet.Eventually(c.ctx, func() error {
				_, err := client.SchemaByID(c.ctx, id)
				if known[id] && err != nil || !known[id] && !isMissing(err) {
					return fmt.Errorf("node %d, id %d: %v", node.ID, id, err)
				}
				return nil
			}))
		}
	}
}
