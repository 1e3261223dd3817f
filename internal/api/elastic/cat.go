package elastic

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
)

// catTable is the response of a _cat route. Sizes are always in bytes.
type catTable struct {
	columns []string
	rows    [][]any
}

// catParameters are those of every _cat route.
var catParameters = []string{"format", "bytes", "h", "v", "s", "ts"}

func newCatTable(columns string) *catTable { return &catTable{columns: strings.Fields(columns)} }

func (t *catTable) add(cells ...any) { t.rows = append(t.rows, cells) }

// catTopics returns the topics of a request for a table.
func (h *handler) catTopics(ctx context.Context, q *request) ([]index.TopicStatus, error) {
	return h.topics(ctx, q, catParameters...)
}

func (h *handler) catIndices(ctx context.Context, q *request) (reply, error) {
	topics, err := h.catTopics(ctx, q)
	table := newCatTable("health status index uuid pri rep docs.count docs.deleted store.size pri.store.size")
	for _, t := range topics {
		state, _ := stateOf(t)
		partitions, all := len(t.Topic.Partitions), int64(0)
		for _, s := range t.Shards {
			all += s.IndexBytes
		}
		docs, replaced := h.documents(ctx, q, &t)
		table.add(state, "open", t.Topic.Name, t.Topic.ID, partitions, max(0, len(t.Shards)/max(partitions, 1)-1), docs, replaced, all, t.Bytes)
	}
	return table.reply(q, err)
}

// documents returns the cells docs.count and docs.deleted. If documents can be replaced, it takes a search, and both are empty if that fails.
func (h *handler) documents(ctx context.Context, q *request, t *index.TopicStatus) (current, replaced any) {
	if !t.Topic.Config.HasVersions() {
		return t.Docs, 0
	}
	raw := dsl.Raw{Form: dsl.CountForm, Values: completeByDefault(nil)}
	found, err := h.Searcher.Search(ctx, index.Request{Who: q.who, Topics: []string{`"` + t.Topic.Name + `"`}, Raw: raw})
	if err != nil {
		return "", ""
	}
	return found.Total, max(t.Docs-found.Total, 0)
}

func (h *handler) catHealth(ctx context.Context, q *request) (reply, error) {
	topics, err := h.catTopics(ctx, q)
	c := h.healthNow(q, topics)
	table := newCatTable("epoch timestamp cluster status node.total node.data shards pri relo init unassign pending_tasks " +
		"max_task_wait_time active_shards_percent")
	table.add(q.now.Unix(), q.now.UTC().Format(time.TimeOnly), c.ClusterName, c.Status, c.Nodes, c.DataNodes, c.Shards, c.Partitions,
		0, 0, c.Unassigned, 0, "-", fmt.Sprintf("%.1f%%", c.PercentActive))
	return table.reply(q, err)
}

func (h *handler) catNodes(_ context.Context, q *request) (reply, error) {
	_, err := q.options(append([]string{"full_id"}, catParameters...)...)
	table := newCatTable("id name node.role version")
	for _, id := range h.brokers(q) {
		table.add(id, nodeName(id), "dm", emulatedVersion)
	}
	return table.reply(q, err)
}

// catCount runs a search, because a table cannot say that it is incomplete.
func (h *handler) catCount(ctx context.Context, q *request) (reply, error) {
	if _, err := q.options(catParameters...); err != nil {
		return reply{}, err
	}
	raw := dsl.Raw{Form: dsl.CountForm, Values: completeByDefault(nil)}
	found, err := h.Searcher.Search(ctx, index.Request{Who: q.who, Topics: q.topics, Raw: raw, Memory: q.memory})
	if err != nil {
		return reply{}, err
	}
	table := newCatTable("epoch timestamp count")
	table.add(q.now.Unix(), q.now.UTC().Format(time.TimeOnly), found.Total)
	return table.reply(q, nil)
}

// catShards lists the indexes of each partition. The leader's is the primary.
func (h *handler) catShards(ctx context.Context, q *request) (reply, error) {
	topics, err := h.catTopics(ctx, q)
	table := newCatTable("index shard prirep state docs store node")
	for _, t := range topics {
		shards := t.Shards
		for p, replicas := range t.Topic.Partitions {
			if len(shards) == 0 || int(shards[0].Partition) != p {
				table.add(t.Topic.Name, p, "p", "UNASSIGNED", "", "", "")
			}
			for ; len(shards) > 0 && int(shards[0].Partition) == p; shards = shards[1:] {
				s, role, state := &shards[0], "r", "STARTED"
				if s.Node == replicas.Leader {
					role = "p"
				}
				if s.Active && len(s.Missing) > 0 {
					state = "INITIALIZING"
				}
				table.add(t.Topic.Name, p, role, state, s.Docs, s.IndexBytes, nodeName(s.Node))
			}
		}
	}
	return table.reply(q, err)
}

// reply returns the table as text, unless the parameter format or the Accept header asks for JSON.
func (t *catTable) reply(q *request, err error) (reply, error) {
	shown := t.columns
	if q.values.Has("h") {
		shown = strings.Split(q.values.Get("h"), ",")
	}
	err = cmp.Or(q.only("format", "json", "text"), q.only("bytes", "b"), q.only("v", "", "true", "false"), q.only("ts", "", "true"),
		t.checkColumns("h", shown...), t.sort(q.values.Get("s")), err)
	if err != nil {
		return reply{}, err
	}
	rows := make([]map[string]string, len(t.rows))
	for i, cells := range t.rows {
		rows[i] = map[string]string{}
		for _, name := range shown {
			rows[i][name] = fmt.Sprint(cells[slices.Index(t.columns, name)])
		}
	}
	_, text, named := answerType(q.accept)
	if q.values.Has("format") {
		text, named = q.values.Get("format") == "text", true
	}
	if named && !text {
		return reply{status: http.StatusOK, body: marshal(rows)}, nil
	}
	return reply{status: http.StatusOK, body: alignedText(rows, shown, q.flag("v")), text: true}, nil
}

func (t *catTable) checkColumns(parameter string, names ...string) error {
	for _, name := range names {
		if !slices.Contains(t.columns, name) || len(names) > 2*len(t.columns) {
			return dsl.Errorf(dsl.IllegalArgument, "[%s] has no column [%s]: there are %s", parameter, name, strings.Join(t.columns, ", "))
		}
	}
	return nil
}

// sort orders the rows by keys such as docs.count:desc,index.
func (t *catTable) sort(keys string) error {
	list := strings.FieldsFunc(keys, func(c rune) bool { return c == ',' })
	for _, key := range slices.Backward(list[:min(len(list), len(t.columns))]) {
		name, descending := strings.CutSuffix(strings.TrimSuffix(key, ":asc"), ":desc")
		if err := t.checkColumns("s", name); err != nil {
			return err
		}
		column := slices.Index(t.columns, name)
		slices.SortStableFunc(t.rows, func(a, b []any) int {
			if descending {
				a, b = b, a
			}
			if text, is := a[column].(string); is && text != "" {
				return strings.Compare(text, fmt.Sprint(b[column]))
			}
			return strings.Compare(fmt.Sprintf("%20v", a[column]), fmt.Sprintf("%20v", b[column]))
		})
	}
	return nil
}

func alignedText(rows []map[string]string, shown []string, titles bool) []byte {
	var out bytes.Buffer
	t := tabwriter.NewWriter(&out, 0, 0, 1, ' ', 0)
	if titles {
		fmt.Fprintln(t, strings.Join(shown, "\t"))
	}
	for _, row := range rows {
		for i, name := range shown {
			if i > 0 {
				fmt.Fprint(t, "\t")
			}
			fmt.Fprint(t, row[name])
		}
		fmt.Fprintln(t)
	}
	_ = t.Flush() // into memory
	return out.Bytes()
}
