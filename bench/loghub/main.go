// Command loghub prints how well categorize_text groups the labelled samples in a copy of logpai/loghub.
package main

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/chronik-stream/chronik/index/category"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: go run ./bench/loghub DIR")
	}
	paths, err := filepath.Glob(filepath.Join(os.Args[1], "*", "*_2k.log_structured.csv"))
	if err != nil || len(paths) == 0 {
		log.Fatalf("%s has no samples of loghub", os.Args[1])
	}
	sum := 0.0
	for _, path := range paths {
		labels, err := labelsByMask(path)
		if err != nil {
			log.Fatalf("%s: %v", path, err)
		}
		fmt.Printf("%-12s %.3f\n", filepath.Base(filepath.Dir(path)), accuracy(labels))
		sum += accuracy(labels)
	}
	fmt.Printf("%-12s %.3f\n", "mean", sum/float64(len(paths)))
}

// labelsByMask returns the label of each line of a sample.
func labelsByMask(path string) (map[string][]string, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	rows, err := csv.NewReader(file).ReadAll()
	if err != nil {
		return nil, err
	}
	if len(rows) < 2 || !slices.Contains(rows[0], "Content") || !slices.Contains(rows[0], "EventId") {
		return nil, errors.New("it needs rows with the columns Content and EventId")
	}
	content, label := slices.Index(rows[0], "Content"), slices.Index(rows[0], "EventId")
	labels := map[string][]string{}
	for _, row := range rows[1:] {
		mask := string(category.Mask(nil, []byte(row[content])))
		labels[mask] = append(labels[mask], row[label])
	}
	return labels, nil
}

// accuracy returns the share of lines whose group has exactly the lines of their label.
func accuracy(labels map[string][]string) float64 {
	lines, all, right := map[string]int{}, 0, 0
	for _, some := range labels {
		for _, label := range some {
			lines[label]++
			all++
		}
	}
	groups, _ := category.Merge(context.Background(), slices.Collect(maps.Keys(labels))) // the context does not end
	for _, g := range groups {
		var found []string
		for _, mask := range g.Members {
			found = append(found, labels[mask]...)
		}
		if slices.Min(found) == slices.Max(found) && len(found) == lines[found[0]] {
			right += len(found)
		}
	}
	return float64(right) / float64(all)
}
