package main

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/chronik-stream/chronik/bench/chart"
)

// The colors of the two brokers, chosen so that color-blind readers can distinguish them.
const (
	ourColor   = "#0b62a4"
	theirColor = "#c8500a"
)

// draw writes the charts that have data.
func (r report) draw(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	latency := chart.Chart{Title: "From the producer to the consumer, flush.mode=os", X: "messages a second", Y: "latency in ms", LogY: true}
	for _, q := range []struct {
		name   string
		dashed bool
	}{{p50, false}, {p99, true}} {
		ours := chart.Line{Name: "Chronik " + q.name, Color: ourColor, Dashed: q.dashed}
		theirs := chart.Line{Name: "Kafka " + q.name, Color: theirColor, Dashed: q.dashed}
		for _, c := range r.Comparisons {
			if figure, ok := c.ratio(q.name); ok && c.OurRow.Rate > 0 && c.Flush == flushOS {
				ours.Points = append(ours.Points, chart.Point{X: float64(c.OurRow.Rate), Y: figure.Ours})
				theirs.Points = append(theirs.Points, chart.Point{X: float64(c.OurRow.Rate), Y: figure.Theirs})
			}
		}
		latency.Lines = append(latency.Lines, ours, theirs)
	}
	through := chart.Chart{Title: "Produced in each second, 100 B records, flush.mode=os", X: "seconds", Y: "messages a second"}
	for _, c := range r.Comparisons {
		if c.Workload == "P1" && c.Long && c.Err == "" {
			through.Lines = append(through.Lines, overTime("Chronik", ourColor, c.OurRow), overTime("Kafka", theirColor, c.TheirRow))
		}
	}
	return errors.Join(drawOne(filepath.Join(dir, "latency.svg"), latency), drawOne(filepath.Join(dir, "throughput.svg"), through))
}

func (c comparison) ratio(name string) (ratio, bool) {
	for _, r := range c.Ratios {
		if r.Name == name && r.Theirs > 0 {
			return r, true
		}
	}
	return ratio{}, false
}

func overTime(name, color string, row Row) chart.Line {
	l := chart.Line{Name: name, Color: color}
	for i, n := range row.PerSecond {
		l.Points = append(l.Points, chart.Point{X: float64(i + 1), Y: float64(n)})
	}
	return l
}

// drawOne writes a chart, unless it has no data.
func drawOne(path string, c chart.Chart) error {
	points := 0
	for _, l := range c.Lines {
		points += len(l.Points)
	}
	if points == 0 {
		return nil
	}
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(c.Write(f), f.Close())
}
