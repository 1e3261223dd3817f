package console

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

const (
	defaultPage = 50
	maxPage     = 200
	// lineBytes is the memory of one line of a list, without its name.
	lineBytes = 200
)

// listing holds the filter, order and page of a list of topics or groups.
type listing struct {
	match         string // a part of the name, in lower case
	sort          string // a column
	descending    bool
	offset, limit int
}

// listing parses the parameters match, sort (a column, or -column), offset and limit.
func (q *request) listing(columns ...string) (l listing, err error) {
	values := q.URL.Query()
	l.match = strings.ToLower(values.Get("match"))
	l.sort, l.descending = strings.CutPrefix(cmp.Or(values.Get("sort"), "name"), "-")
	if l.sort != "name" && !slices.Contains(columns, l.sort) {
		return l, invalid("sort must be name or one of %s", strings.Join(columns, ", "))
	}
	l.offset, err = strconv.Atoi(cmp.Or(values.Get("offset"), "0"))
	if err != nil || l.offset < 0 {
		return l, invalid("offset must be a number, at least 0")
	}
	l.limit, err = strconv.Atoi(cmp.Or(values.Get("limit"), strconv.Itoa(defaultPage)))
	if err != nil || l.limit < 1 || l.limit > maxPage {
		return l, invalid("limit must be from 1 to %d", maxPage)
	}
	return l, nil
}

func (l listing) matches(name string) bool {
	return l.match == "" || strings.Contains(strings.ToLower(name), l.match)
}

// pageOf sorts lines and returns the part that was asked for. value returns the name of a line, and its number in the
// column to sort by.
func pageOf[T any](l listing, lines []T, value func(T) (string, int64)) []T {
	slices.SortFunc(lines, func(a, b T) int {
		nameA, numberA := value(a)
		nameB, numberB := value(b)
		order := cmp.Compare(numberA, numberB)
		if l.sort == "name" {
			order = strings.Compare(nameA, nameB)
		}
		if l.descending {
			order = -order
		}
		if order == 0 {
			return strings.Compare(nameA, nameB)
		}
		return order
	})
	lines = lines[min(l.offset, len(lines)):]
	return lines[:min(l.limit, len(lines))]
}

// orLowest sorts an unknown figure below all others.
func orLowest(figure *int64) int64 {
	if figure == nil {
		return -1
	}
	return *figure
}
