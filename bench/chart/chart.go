// Package chart draws line charts as SVG. Two simple charts do not justify a plotting library.
package chart

import (
	"fmt"
	"io"
	"math"
	"strings"
)

// Chart is a line chart. Linear axes begin at 0.
type Chart struct {
	Title, X, Y string
	LogX, LogY  bool // powers of ten; every value must be positive
	Lines       []Line
}

// Line is a series of connected points.
type Line struct {
	Name   string
	Color  string // an SVG color
	Dashed bool
	Points []Point
}

// Point is one value.
type Point struct{ X, Y float64 }

// The size of the chart and the margins of its plot area, in SVG units.
const (
	width, height            = 720, 400
	left, right, top, bottom = 70, 170, 40, 50
)

// Write draws the chart. A chart without points is an error.
func (c Chart) Write(w io.Writer) error {
	var xs, ys []float64
	for _, l := range c.Lines {
		for _, p := range l.Points {
			xs, ys = append(xs, p.X), append(ys, p.Y)
		}
	}
	if len(xs) == 0 {
		return fmt.Errorf("chart %q has no points", c.Title)
	}
	x, y := newAxis(xs, c.LogX, left, width-right), newAxis(ys, c.LogY, height-bottom, top)
	drawn := picture{Chart: c, Width: width, Height: height, Left: left, Right: width - right, Top: top, Bottom: height - bottom,
		Middle: (left + width - right) / 2, XTicks: x.ticks(), YTicks: y.ticks()}
	for i, l := range c.Lines {
		var places []string
		for _, p := range l.Points {
			places = append(places, fmt.Sprintf("%.1f,%.1f", x.at(p.X), y.at(p.Y)))
		}
		drawn.Paths = append(drawn.Paths, path{l, strings.Join(places, " "), top + 10 + 18*i})
	}
	return svg.Execute(w, drawn)
}

// axis maps values to coordinates.
type axis struct {
	log      bool
	min, max float64 // the logarithms if log
	from, to float64
}

func newAxis(values []float64, log bool, from, to float64) axis {
	a := axis{log: log, from: from, to: to, min: math.Inf(1), max: math.Inf(-1)}
	for _, v := range values {
		if log {
			v = math.Log10(v)
		}
		a.min, a.max = min(a.min, v), max(a.max, v)
	}
	if log {
		a.min, a.max = math.Floor(a.min), math.Ceil(a.max)
	} else {
		step := a.step(a.max)
		a.min, a.max = 0, math.Ceil(a.max/step)*step
	}
	if a.max <= a.min {
		a.max = a.min + 1
	}
	return a
}

// step returns the tick interval: 1, 2 or 5 times a power of ten, so that four to ten ticks reach limit.
func (axis) step(limit float64) float64 {
	if limit <= 0 {
		return 1
	}
	power := math.Pow(10, math.Floor(math.Log10(limit)))
	switch lead := limit / power; {
	case lead < 2:
		return power / 5
	case lead < 5:
		return power / 2
	}
	return power
}

func (a axis) at(v float64) float64 {
	if a.log {
		v = math.Log10(v)
	}
	return a.from + (v-a.min)/(a.max-a.min)*(a.to-a.from)
}

type tick struct {
	At   float64
	Text string
}

func (a axis) ticks() (list []tick) {
	if a.log {
		for e := a.min; e <= a.max; e++ {
			v := math.Pow(10, e)
			list = append(list, tick{a.at(v), number(v)})
		}
		return list
	}
	step := a.step(a.max)
	for i := 0; float64(i)*step <= a.max*1.0001; i++ {
		list = append(list, tick{a.at(float64(i) * step), number(float64(i) * step)})
	}
	return list
}

// number abbreviates thousands and millions.
func number(v float64) string {
	switch {
	case v >= 1e6:
		return fmt.Sprintf("%.3gM", v/1e6)
	case v >= 1e3:
		return fmt.Sprintf("%.3gk", v/1e3)
	}
	return fmt.Sprintf("%.3g", v)
}
