// Command search tests go-elasticsearch against a topic. Its arguments are URL TOPIC RECORDS, and it prints one JSON
// line for each operation. integration/search_clients_test.go describes the topic's content.
//
// It is a separate module, because that client takes longer to compile than all other tests. It uses esapi, which
// compiles five times as fast as the client's other two APIs.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strconv"
	"strings"

	"github.com/elastic/elastic-transport-go/v8/elastictransport"
	"github.com/elastic/go-elasticsearch/v9/esapi"
)

// caller is the client with the topic that it searches.
type caller struct {
	*esapi.API
	topic string
	total int
}

type object = map[string]any

func main() {
	address, err := url.Parse(os.Args[1])
	if err != nil {
		panic(err)
	}
	transport, err := elastictransport.New(elastictransport.Config{URLs: []*url.URL{address}, CompressRequestBody: true})
	if err != nil {
		panic(err)
	}
	total, err := strconv.Atoi(os.Args[3])
	if err != nil {
		panic(err)
	}
	c := &caller{esapi.New(transport), os.Args[2], total}
	type operation struct {
		name string
		run  func() error
	}
	operations := []operation{
		{"info", c.info}, {"exists", c.exists}, {"mapping", c.mapping}, {"search", c.search}, {"count", c.count}, {"aggregate", c.aggregate},
		{"msearch", c.msearch}, {"pages", c.pages}, {"document", c.document}, {"health", c.health}, {"refusals", c.refusals},
	}
	if address.User != nil {
		operations = append(operations, operation{"keys", func() error { return c.keys(*address) }})
	}
	for _, op := range operations {
		report := object{"op": op.name, "ok": true}
		if err := op.run(); err != nil {
			report["ok"], report["error"] = false, err.Error()
		}
		line, _ := json.Marshal(report) // strings and booleans
		fmt.Println(string(line))
	}
}

// keys creates an API key as the user in the address, and searches with it until it is revoked.
func (c *caller) keys(address url.URL) error {
	r, err := c.Security.CreateAPIKey(strings.NewReader(`{"name":"go","expiration":"1d"}`))
	key, err := read(200, r, err)
	if err != nil {
		return err
	}
	address.User = nil
	transport, err := elastictransport.New(elastictransport.Config{URLs: []*url.URL{&address}, APIKey: fmt.Sprint(key["encoded"])})
	if err != nil {
		return err
	}
	other := esapi.New(transport)
	r, err = other.Security.Authenticate()
	me, err := read(200, r, err)
	if err == nil {
		err = errors.Join(expect(me, "username", "alice"), expect(me, "api_key id", key["id"]))
	}
	if err != nil {
		return err
	}
	r, err = c.Security.InvalidateAPIKey(strings.NewReader(fmt.Sprintf(`{"ids":[%q]}`, key["id"])))
	_, err = read(200, r, err)
	if err != nil {
		return err
	}
	r, err = other.Security.Authenticate()
	_, err = read(401, r, err)
	return err
}

// read decodes a response, which must have the given status.
func read(status int, r *esapi.Response, err error) (answer object, _ error) {
	if err != nil {
		return nil, err
	}
	defer r.Body.Close()
	if r.StatusCode != status {
		return nil, fmt.Errorf("status %d, want %d: %s", r.StatusCode, status, r)
	}
	return answer, json.NewDecoder(r.Body).Decode(&answer)
}

// expect compares the value at a path of keys and indexes, separated by blanks.
func expect(answer any, path string, want any) error {
	at := answer
	for _, step := range strings.Fields(path) {
		switch v := at.(type) {
		case object:
			at = v[step]
		case []any:
			i, err := strconv.Atoi(step)
			if err != nil || i >= len(v) {
				return fmt.Errorf("no %q of %s in %v", step, path, answer)
			}
			at = v[i]
		default:
			return fmt.Errorf("no %q of %s in %v", step, path, answer)
		}
	}
	if fmt.Sprint(at) != fmt.Sprint(want) {
		return fmt.Errorf("%s is %v, want %v", path, at, want)
	}
	return nil
}

func (c *caller) find(status int, body string) (object, error) {
	r, err := c.Search(c.Search.WithIndex(c.topic), c.Search.WithBody(strings.NewReader(body)))
	return read(status, r, err)
}

func (c *caller) info() error {
	r, err := c.Info()
	if err == nil && r.Header.Get("X-Elastic-Product") != "Elasticsearch" {
		return fmt.Errorf("not what the client takes for Elasticsearch: %v", r.Header)
	}
	answer, err := read(200, r, err)
	if err != nil {
		return err
	}
	return expect(answer, "version build_flavor", "default")
}

func (c *caller) exists() error {
	for topic, want := range map[string]int{c.topic: 200, "nosuch": 404} {
		r, err := c.Indices.Exists([]string{topic})
		if err != nil {
			return err
		}
		if err := r.Body.Close(); err != nil || r.StatusCode != want {
			return fmt.Errorf("%s: status %d, %v", topic, r.StatusCode, err)
		}
	}
	return nil
}

func (c *caller) mapping() error {
	r, err := c.Indices.GetMapping(c.Indices.GetMapping.WithIndex(c.topic))
	answer, err := read(200, r, err)
	if err != nil {
		return err
	}
	return expect(answer, c.topic+" mappings properties level type", "keyword")
}

func (c *caller) search() error {
	answer, err := c.find(200, `{"query":{"bool":{"must":[{"match":{"msg":"disk"}}],"filter":[{"term":{"level":"error"}}]}},"size":3,"sort":[{"n":"desc"}]}`)
	if err != nil {
		return err
	}
	return expect(answer, "hits hits 0 _source n", c.total-4)
}

func (c *caller) count() error {
	r, err := c.Count(c.Count.WithIndex(c.topic), c.Count.WithBody(strings.NewReader(`{"query":{"term":{"level":"error"}}}`)))
	answer, err := read(200, r, err)
	if err != nil {
		return err
	}
	return expect(answer, "count", c.total/4)
}

func (c *caller) aggregate() error {
	answer, err := c.find(200, `{"size":0,"aggs":{"levels":{"terms":{"field":"level"}}}}`)
	if err != nil {
		return err
	}
	return expect(answer, "aggregations levels buckets 0 doc_count", c.total*3/4)
}

func (c *caller) msearch() error {
	body := "{}\n" + `{"size":0,"query":{"term":{"level":"error"}}}` + "\n" + `{"index":"nosuch"}` + "\n{}\n"
	r, err := c.Msearch(strings.NewReader(body), c.Msearch.WithIndex(c.topic))
	answer, err := read(200, r, err)
	if err != nil {
		return err
	}
	if err := expect(answer, "responses 0 hits total value", c.total/4); err != nil {
		return err
	}
	return expect(answer, "responses 1 status", 404)
}

// pages reads all records with search_after.
func (c *caller) pages() error {
	seen, after := map[any]bool{}, ""
	for {
		answer, err := c.find(200, `{"size":50,"sort":[{"_timestamp":"asc"},{"_offset":"asc"}]`+after+`}`)
		if err != nil {
			return err
		}
		hits := answer["hits"].(object)["hits"].([]any)
		if len(hits) == 0 {
			break
		}
		for _, hit := range hits {
			seen[hit.(object)["_id"]] = true
		}
		last, err := json.Marshal(hits[len(hits)-1].(object)["sort"])
		if err != nil {
			return err
		}
		after = `,"search_after":` + string(last)
	}
	if len(seen) != c.total {
		return fmt.Errorf("%d records on all pages, want %d", len(seen), c.total)
	}
	return nil
}

func (c *caller) document() error {
	r, err := c.Get(c.topic, "0-0")
	answer, err := read(200, r, err)
	if err != nil {
		return err
	}
	return expect(answer, "found", true)
}

func (c *caller) health() error {
	r, err := c.Cluster.Health(c.Cluster.Health.WithWaitForStatus("yellow"))
	answer, err := read(200, r, err)
	if err != nil {
		return err
	}
	return expect(answer, "timed_out", false)
}

func (c *caller) refusals() error {
	answer, err := c.find(400, `{"query":{"more_like_this":{}}}`)
	if err != nil {
		return err
	}
	if err := expect(answer, "error type", "parsing_exception"); err != nil {
		return err
	}
	r, err := c.DeleteByQuery([]string{c.topic}, strings.NewReader(`{"query":{"match_all":{}}}`))
	_, err = read(405, r, err)
	return err
}
