package search

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/index/dsl"
)

// MaxPage is the most matches that a node returns at once by default.
const MaxPage = 10_000

// newest prints the newest matches, the newest first.
func (c *Cmd) newest(a *client.App, values url.Values, out *foundPrinter) error {
	progress := c.All && a.Attended && a.Terminal == nil // on the screen, the matches are the progress
	if c.All {
		values = with(values, "allow_partial_search_results", "false", "track_total_hits", strconv.FormatBool(progress))
		values.Set("wait_timeout", fmt.Sprint(max(1, (c.Timeout/2).Milliseconds()), "ms")) // an export often follows a bulk load
	}
	var first *FoundAnswer
	var shown int64
	var noted time.Time
	missing := ""
	for found, err := range c.pages(a, values, out) {
		switch {
		case err != nil && shown > 0:
			return fmt.Errorf("%w\nThe output ends after %d matches, and is incomplete", err, shown)
		case err != nil:
			return err
		case first == nil:
			first = found
			warnMissing(a, found)
		case found.Missing() != "" && found.Missing() != missing:
			a.Caution("Incomplete: %s", found.Missing())
		}
		missing = found.Missing()
		if err := out.print(found.Hits.Hits); err != nil {
			return err
		}
		shown += int64(len(found.Hits.Hits))
		if progress && time.Since(noted) >= client.ProgressEvery {
			noted = time.Now()
			fmt.Fprintf(a.Stderr, "progress: %d of %d matches\n", shown, first.Hits.Total.Value)
		}
	}
	switch total := first.Hits.Total; {
	case progress:
		fmt.Fprintf(a.Stderr, "Printed all %d.\n", shown)
	case !a.JSON && !c.All && (total.Value > shown || total.Relation == "gte" && shown == int64(c.Max)):
		fmt.Fprintf(a.Stderr, "These are the %d newest. There are more: -n or --all shows them, --count counts them.\n", shown)
	}
	return nil
}

// pages yields the newest matches that the flags ask for, in at least one response or error. Later pages see the records that
// the first has seen.
func (c *Cmd) pages(a *client.App, values url.Values, out *foundPrinter) iter.Seq2[*FoundAnswer, error] {
	return func(yield func(*FoundAnswer, error) bool) {
		left, body := c.Max, out.body()
		if c.All {
			left = math.MaxInt
		}
		if out.timeField == eventTime {
			delete(body, "docvalue_fields") // the node would parse each record again for what its sort value says
		}
		size, flags := min(left, MaxPage), c.Flags
		values := with(values, "sort", out.timeField+":desc,_offset:desc")
		var first *FoundAnswer
		for {
			if size < left && flags.Now.IsZero() {
				flags.Now = time.Now()
			}
			asked := min(size, left)
			found, err := Send(a.Ctx, &flags, c.Topic, "_search", with(values, "size", strconv.Itoa(asked)), body)
			if asked > 1 && mayBeTooLarge(err) {
				size = max(1, asked/8)
				continue
			}
			if err == nil && first != nil {
				err = checkSameTopics(first, found)
			}
			for i := 0; err == nil && out.timeField == eventTime && i < len(found.Hits.Hits); i++ {
				found.Hits.Hits[i].setTimeFromSort()
			}
			if !yield(found, err) || err != nil {
				return
			}
			hits := found.Hits.Hits
			left -= len(hits)
			if left == 0 || len(hits)+found.Chronik.Removed < asked {
				return
			}
			body["search_after"] = found.Chronik.SearchAfter
			if found.Chronik.Removed == 0 {
				body["search_after"] = hits[len(hits)-1].sort
			}
			if first == nil {
				first = found
				body["max_offset"] = found.Chronik.Snapshot
				values.Set("track_total_hits", "false")
			}
		}
	}
}

// mayBeTooLarge reports whether a node may have rejected a page for its number of hits, its bytes or its memory.
func mayBeTooLarge(err error) bool {
	refused, is := errors.AsType[*client.RejectedError](err)
	return is && (refused.Kind == dsl.IllegalArgument || refused.Status == http.StatusTooManyRequests && refused.Kind == "circuit_breaking_exception")
}

func checkSameTopics(first, later *FoundAnswer) error {
	for name, id := range first.Chronik.TopicIDs {
		if later.Chronik.TopicIDs[name] != id {
			return fmt.Errorf("topic %s was deleted during the search", name)
		}
		if later.Chronik.RuleIDs[name] != first.Chronik.RuleIDs[name] {
			return fmt.Errorf("the parsing rules of topic %s have changed during the search: run it again", name)
		}
	}
	return nil
}
