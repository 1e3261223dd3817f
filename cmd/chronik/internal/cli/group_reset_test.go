package cli

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"
)

// TestConsoleAndCLIResetAlike uses a log from offset 10 to 20, with one record for each minute.
func TestConsoleAndCLIResetAlike(t *testing.T) {
	_, flags := node(t)
	with := func(args ...string) []string { return append(args, flags...) }
	first := time.Now().Add(-time.Hour).Truncate(time.Second)
	minute := func(n int) time.Time { return first.Add(time.Duration(n) * time.Minute) }
	var records strings.Builder
	for i := range 20 {
		fmt.Fprintf(&records, `{"value": "v", "timestamp": %q}`+"\n", minute(i).Format(time.RFC3339))
	}
	ok(t, records.String(), with("produce", "t", "--input", "json")...)
	ok(t, "", with("group", "reset", "expired", "--topic", "t", "--to", "2")...)
	ok(t, "", with("group", "reset", "current", "--topic", "t", "--to", "15")...)
	ok(t, "", with("topic", "delete-records", "t", "--before", "10")...)

	for _, c := range []struct {
		group, to   string
		value, want int64
	}{
		{"current", "earliest", 0, 10},
		{"current", "latest", 0, 20},
		{"current", "offset", 12, 12},
		{"current", "offset", 3, 10},
		{"current", "time", minute(13).UnixMilli(), 13},
		{"current", "time", minute(1).UnixMilli(), 10},
		{"current", "time", minute(30).UnixMilli(), 20},
		{"current", "shift", -2, 13},
		{"current", "shift", math.MinInt64, 10},
		{"current", "shift", math.MaxInt64, 20},
		{"expired", "shift", 3, 10},
		{"expired", "shift", 11, 13},
	} {
		target := map[string]string{
			"offset": fmt.Sprint("--to=", c.value), "shift": fmt.Sprint("--shift-by=", c.value),
			"time": "--to=" + time.UnixMilli(c.value).Format(time.RFC3339), "earliest": "--to=earliest", "latest": "--to=latest",
		}[c.to]
		var cli struct{ Offsets []struct{ Offset int64 } }
		must(t, json.Unmarshal([]byte(ok(t, "", with("group", "reset", c.group, "--topic", "t", target, "--dry-run", "--json")...)), &cli))

		body := fmt.Sprintf(`{"group": %q, "topic": "t", "to": %q, "value": %d}`, c.group, c.to, c.value)
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, os.Getenv("CHRONIK_HTTP")+"/console/api/group/preview", strings.NewReader(body))
		must(t, err)
		req.Header.Set("Content-Type", "application/json")
		req.Close = true
		resp, err := http.DefaultClient.Do(req)
		must(t, err)
		var console struct{ Moves []struct{ To int64 } }
		must(t, json.NewDecoder(resp.Body).Decode(&console))
		must(t, resp.Body.Close())

		if len(cli.Offsets) != 1 || len(console.Moves) != 1 || cli.Offsets[0].Offset != c.want || console.Moves[0].To != c.want {
			t.Errorf("%+v: the CLI has %v, the console %v", c, cli, console)
		}
	}
}
