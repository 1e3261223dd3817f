package main

import (
	"fmt"
	"net/http"
	"strings"
	"time"
)

// layoutTable compares the CPU time that the first of two sides takes with that of the second.
type layoutTable struct {
	name       string
	sides      [2]layoutSide
	rows       []layoutRow
	most, mean float64 // the targets for each ratio, and for their geometric mean if that has its own
	freeMillis float64 // a row that takes less meets any target
}

// layoutSide is where the lines are.
type layoutSide struct {
	server *storeServer
	target string
}

// layoutRow is a screen, or one request.
type layoutRow struct {
	name        string
	show        func(c *screenClient, target string) error
	approximate bool // in OpenSearch
}

// layoutTables lists the comparisons. reference is OpenSearch, or nil.
func layoutTables(three, one, reference *storeServer, lines, few *peerLines) []layoutTable {
	toOne := [2]layoutSide{{three, logsIndex}, {one, logsIndex}}
	tables := []layoutTable{
		{name: "screens, three nodes to one", sides: toOne, rows: screenRows(lines), most: 2, mean: 1.25, freeMillis: 5},
		{name: "three nodes to one", sides: toOne, most: 2, freeMillis: 5, rows: []layoutRow{
			topValues("path.keyword"), topValues("user_id"), topValues("client_ip.keyword"),
			{name: "20 pages of search_after", show: twentyPages},
		}},
		{name: "three nodes to one", sides: [2]layoutSide{{three, "docs"}, {one, "docs"}}, most: 2, rows: []layoutRow{getsByID(few.count)}},
		{name: "100 topics to one", sides: [2]layoutSide{{one, "small-*"}, {one, "whole"}}, rows: requestRows(few), most: 3, freeMillis: 5},
	}
	if reference == nil {
		return tables
	}
	return append(tables, layoutTable{
		name: "three nodes to OpenSearch", sides: [2]layoutSide{{three, logsIndex}, {reference, logsIndex}}, rows: requestRows(lines),
		most: searchTarget, freeMillis: 2,
	})
}

// screenRows omits the screens of a day, because the lines cover less.
func screenRows(lines *peerLines) (rows []layoutRow) {
	for _, sc := range screens(logsIndex, logsBegin.Add(peersSpan+time.Second), lines.count-lines.count/360) {
		if !strings.HasSuffix(sc.name, "a day") {
			rows = append(rows, layoutRow{name: sc.name, show: func(c *screenClient, _ string) error { return sc.show(c) }})
		}
	}
	return rows
}

func requestRows(lines *peerLines) (rows []layoutRow) {
	for _, r := range lines.requests {
		rows = append(rows, searchRow(r.name, r.body))
	}
	return rows
}

func searchRow(name, body string) layoutRow {
	return layoutRow{name: name, approximate: strings.Contains(body, `"terms"`), show: func(c *screenClient, target string) error {
		_, err := c.search(target, body)
		return err
	}}
}

func topValues(field string) layoutRow {
	return searchRow("top values of "+field, fmt.Sprintf(`"size":0,"aggs":{"a":{"terms":{"field":%q}}}`, field))
}

func twentyPages(c *screenClient, target string) error {
	after := logsBegin.Add(2 * peersSpan).UnixMilli()
	for range 20 {
		times, err := c.search(target, fmt.Sprintf(`"size":1000,"sort":[{"@timestamp":"desc"}],"search_after":[%d]`, after))
		if err != nil || len(times) == 0 {
			return err
		}
		after = times[len(times)-1]
	}
	return nil
}

func getsByID(documents int) layoutRow {
	const gets = 200
	return layoutRow{name: fmt.Sprint(gets, " GETs by id"), show: func(c *screenClient, target string) error {
		for i := range gets {
			if _, err := c.server.call(c.ctx, http.MethodGet, fmt.Sprintf("/%s/_doc/d%d", target, i*documents/gets), nil); err != nil {
				return err
			}
		}
		return nil
	}}
}
