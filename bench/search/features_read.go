package main

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
)

// pageHits is the size of a page of helpers.scan.
const pageHits = 1000

// readFeatures are the ways to read many records, or to read them by id.
func readFeatures() []feature {
	var ids, positions []string
	for i := range 100 { // the smallest size has as many
		ids = append(ids, fmt.Sprintf(`"d%d"`, i*37%100))
		positions = append(positions, fmt.Sprintf(`"0-%d"`, i*379%1000))
	}
	list := func(values []string) string { return "[" + strings.Join(values, ",") + "]" }
	row := func(name, reference string, run func(*featureClient) error, covers ...string) feature {
		return feature{name: name, covers: covers, reference: reference, most: otherTarget, flat: true, run: run}
	}
	whole := row("a scroll of all lines", "chronik consume --json", scrolling(logsIndex, `"_doc"`, -1))
	whole.flat = false
	days := row("two pages of a scroll over many topics", openSearch, scrolling("day-*", `"_doc"`, 2))
	days.flat = false // the first counts all
	return []feature{
		whole, days,
		row("five pages of a scroll", openSearch, scrolling(logsIndex, `"_doc"`, 5), "GET /_search/scroll", "GET /_search/scroll/{id}"),
		row("five pages of a scroll by time", openSearch, scrolling(logsIndex, `{"@timestamp":"asc"}`, 5)),
		row("five pages of a point in time", "five pages of a scroll", pointInTime, "POST /{topics}/_pit", "DELETE /_pit"),
		row("_mget by id", openSearch, sending(`POST /docs/_mget {"ids":`+list(ids)+`}`), "GET /{topic}/_mget"),
		row("_mget by position", "a search by position", sending(`POST /logs/_mget {"ids":`+list(positions)+`}`)),
		row("a search by position", "_mget by position", sending(`POST /logs/_search {"size":100,"query":{"ids":{"values":`+list(positions)+`}}}`)),
		row("_doc of a busy id", openSearch, sending("GET /docs/_doc/busy")),
	}
}

func sending(requests ...string) func(*featureClient) error {
	return func(c *featureClient) error {
		for _, request := range requests {
			if _, err := c.do(request); err != nil {
				return err
			}
		}
		return nil
	}
}

func countHits(response []byte) int { return bytes.Count(response, []byte(`"_source":`)) }

// scrolling reads some pages of a scroll, or with -1 all, which must then have all lines.
func scrolling(topics, sort string, pages int) func(*featureClient) error {
	return func(c *featureClient) error {
		text, err := c.find(fmt.Sprintf(`POST /%s/_search?scroll=1m {"size":%d,"sort":[%s]}`, topics, pageHits, sort))
		hits := 0
		for page := 1; err == nil; page++ {
			c.saved = stringAfter(text, "_scroll_id")
			n := countHits(text)
			hits += n
			if n == 0 || page == pages {
				break
			}
			text, err = c.find(`POST /_search/scroll {"scroll":"1m","scroll_id":"{saved}"}`)
		}
		if err == nil && pages < 0 && hits != c.lines {
			err = fmt.Errorf("%d hits of %d lines", hits, c.lines)
		}
		return errors.Join(err, sending(`DELETE /_search/scroll {"scroll_id":"{saved}"}`)(c))
	}
}

func pointInTime(c *featureClient) error {
	text, err := c.do("POST /logs/_pit?keep_alive=1m")
	c.saved = stringAfter(text, "id")
	after := ""
	for page := 0; page < 5 && err == nil; page++ {
		text, err = c.find(fmt.Sprintf(`POST /_search {"pit":{"id":"{saved}"},"size":%d,"sort":["_shard_doc"],"track_total_hits":false%s}`, pageHits, after))
		if _, last, ok := bytes.CutLast(text, []byte(`"sort":`)); ok {
			after = `,"search_after":` + string(last[:bytes.IndexByte(last, ']')+1])
		}
	}
	return errors.Join(err, sending(`DELETE /_pit {"id":"{saved}"}`)(c))
}
