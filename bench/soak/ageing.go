package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"math"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// hurried makes each periodic task run as often in an hour as it does in a week by default.
var hurried = []string{
	"log.segment.bytes=1048576", "log.roll.ms=120000", "log.retention.ms=120000", "log.retention.check.interval.ms=1500", "log.segment.delete.delay.ms=1000",
	"metadata.snapshot.entries=32", "offsets.retention.minutes=1", "offsets.retention.check.interval.ms=3000", "producer.id.expiration.ms=500000",
	"group.initial.rebalance.delay.ms=0",
}

// weeklySegments is how many of 1 GiB one topic of the load fills in a week, on all nodes.
const weeklySegments = nodes * weekHours * 3600.0 * loadRate * recordBytes / (1 << 30)

// wheels are counters of periodic work, with their expected total for a week at default settings and one job an hour.
var wheels = []struct {
	metric string
	weekly float64
}{
	{"chronik_log_rolled_segments_total", 2 * weeklySegments},
	{"chronik_log_deleted_segments_total", weeklySegments},
	{"chronik_log_compactions_total", weeklySegments},
	{"chronik_raftmeta_snapshot_seconds_count", nodes * float64(weekHours*time.Hour/probePace) / 16384},
	{"chronik_group_expired_offsets_total", weekHours},
	{"chronik_group_rebalances_total", weekHours},
}

// stocks are resources that can leak, with the most that a node may hold after a week's work.
var stocks = []struct {
	metric string
	most   float64
}{
	{"process_resident_memory_bytes", 1 << 30}, {"process_open_fds", 1000}, {"go_goroutines", 1000}, {"chronik_search_chunks", 100},
	{"bytes in raft", 256 << 20}, {"bytes in log", 256 << 20}, {"bytes in index", 256 << 20},
}

// reading is the metrics of each node at a time, summed over their labels.
type reading struct {
	at time.Time
	of [nodes]map[string]float64
}

func read(ctx context.Context, f *fleet.Fleet) (r reading, err error) {
	r.at = time.Now()
	for i, n := range f.Nodes() {
		r.of[i], err = scrape(ctx, n.HTTP)
		if err != nil {
			return r, fmt.Errorf("node %d: %w", n.ID, err)
		}
		for _, dir := range []string{"raft", "log", "index"} {
			r.of[i]["bytes in "+dir] = bytesIn(filepath.Join(n.DataDir, dir))
		}
	}
	return r, nil
}

func scrape(ctx context.Context, address string) (map[string]float64, error) {
	resp, err := get(ctx, "http://"+address+"/metrics")
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	sums, lines := map[string]float64{}, bufio.NewScanner(resp.Body)
	for lines.Scan() {
		line := lines.Text()
		if value, err := strconv.ParseFloat(line[strings.LastIndexByte(line, ' ')+1:], 64); err == nil && line[0] != '#' {
			sums[line[:max(0, strings.IndexAny(line, "{ "))]] += value
		}
	}
	return sums, lines.Err()
}

func bytesIn(dir string) (sum float64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil { // or it was deleted meanwhile
			sum += float64(info.Size())
		}
		return nil
	})
	return sum
}

// judgeAgeing checks three or more readings from nodes that were not restarted.
func judgeAgeing(readings []reading, out *log.Logger) (err error) {
	first, last := readings[0], readings[len(readings)-1]
	say := func(ok bool, format string, args ...any) {
		out.Printf(format, args...)
		if !ok {
			err = errors.Join(err, fmt.Errorf(format, args...))
		}
	}
	for _, w := range wheels {
		turns := 0.0
		for i := range nodes {
			turns += (last.of[i][w.metric] - first.of[i][w.metric]) / last.at.Sub(first.at).Hours()
		}
		say(turns >= w.weekly, "%s: %.0f an hour, and a week has %.0f", w.metric, turns, w.weekly)
	}
	for _, s := range stocks {
		now, then := 0.0, 0.0
		for i := range nodes {
			var hours, values []float64
			for _, r := range readings {
				hours, values = append(hours, r.at.Sub(first.at).Hours()), append(values, r.of[i][s.metric])
			}
			now, then = max(now, last.of[i][s.metric]), max(then, last.of[i][s.metric]+max(0, steepest(hours, values)))
		}
		say(now > 0 && then <= s.most, "%s: %.0f, at most %.0f after a week's turns, and the limit is %.0f", s.metric, now, then, s.most)
	}
	return err
}

// steepest returns the least-squares slope plus three standard errors.
func steepest(xs, ys []float64) float64 {
	var meanX, meanY, xx, xy, yy float64
	n := float64(len(xs))
	for i := range xs {
		meanX, meanY = meanX+xs[i]/n, meanY+ys[i]/n
	}
	for i := range xs {
		x, y := xs[i]-meanX, ys[i]-meanY
		xx, xy, yy = xx+x*x, xy+x*y, yy+y*y
	}
	return xy/xx + 3*math.Sqrt(max(0, yy-xy*xy/xx)/(n-2)/xx)
}
