// Package corrupt lists the ways to corrupt a data directory: for each kind of file and each region of it, a flipped bit,
// a zeroed block and a truncation. It rejects a file of a kind that it does not know, so a new kind cannot stay untested.
package corrupt

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

// Fault is one change to one file.
type Fault struct {
	File string // relative to the data directory
	Kind string // of the file, as docs/internals/format/README.md names it
	What string
	// Noticed means that a checksum or the metadata covers the change, so a node that starts must name the file.
	Noticed bool
	// Mapped means that the change can crash a process that has the file mapped into memory.
	Mapped bool

	change func(f *os.File, content []byte) error
}

func (f Fault) String() string { return f.File + ": " + f.What }

// ErrGone means that the file no longer has the region of a fault.
var ErrGone = errors.New("the file has changed")

// Apply changes the file in place, so that a running node sees it.
func (f Fault) Apply(dataDir string) error {
	name := filepath.Join(dataDir, f.File)
	content, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(content) == 0 {
		return ErrGone
	}
	if err != nil {
		return err
	}
	file, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.change(file, content), file.Close())
}

var numbers = regexp.MustCompile(`\d+`)

// Faults lists the faults of a data directory. Of the files in a directory whose names differ only in numbers, such as
// segments, it takes the first and the last.
func Faults(dataDir string) ([]Fault, error) {
	var series [][]string
	place := map[string]int{}
	err := filepath.WalkDir(dataDir, func(path string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) || err == nil && !e.Type().IsRegular() {
			return nil
		}
		if err != nil {
			return err
		}
		name, _ := filepath.Rel(dataDir, path) // the path lies below it
		if kindOf(name) == nil {
			return fmt.Errorf("%s is of an unknown kind: add it to this package and to docs/internals/format/README.md", name)
		}
		key := filepath.Dir(name) + numbers.ReplaceAllString(e.Name(), "N")
		if _, known := place[key]; !known {
			place[key], series = len(series), append(series, nil)
		}
		series[place[key]] = append(series[place[key]], name)
		return nil
	})
	var faults []Fault
	for _, names := range series {
		for _, name := range slices.Compact([]string{names[0], names[len(names)-1]}) {
			content, readErr := os.ReadFile(filepath.Join(dataDir, name))
			if readErr != nil && !errors.Is(readErr, fs.ErrNotExist) {
				return nil, readErr
			}
			faults = append(faults, kindOf(name).faults(name, content)...)
		}
	}
	return faults, err
}

const blockBytes = 512

func (k *kind) faults(name string, content []byte) (faults []Fault) {
	if len(content) == 0 || k.regions == nil {
		return nil
	}
	add := func(what string, noticed, mapped bool, change func(*os.File, []byte) error) {
		faults = append(faults, Fault{name, k.name, what, noticed, mapped, change})
	}
	for _, r := range k.regions(content) {
		add("flip "+r.name, r.summed, k.mapped && !r.summed, func(f *os.File, now []byte) error {
			return flip(f, now, k.regions(now), r.name)
		})
	}
	for _, place := range []struct {
		name    string
		percent int
	}{{"start", 0}, {"middle", 50}, {"end", 100}} {
		at := func(now []byte) int { return (len(now) - 1) * place.percent / 100 }
		add("truncate at the "+place.name, false, k.mapped, func(f *os.File, now []byte) error { return f.Truncate(int64(at(now))) })
		if place.percent > 0 && len(content) <= blockBytes {
			continue
		}
		add("zero a block at the "+place.name, false, k.mapped, func(f *os.File, now []byte) error {
			from := at(now) / blockBytes * blockBytes
			_, err := f.WriteAt(make([]byte, min(blockBytes, len(now)-from)), int64(from))
			return err
		})
	}
	if k.lastEntry != nil {
		add("truncate the last entry", false, k.mapped, func(f *os.File, now []byte) error { return f.Truncate(int64(k.lastEntry(now))) })
	}
	return faults
}

func flip(f *os.File, content []byte, regions []region, name string) error {
	i := slices.IndexFunc(regions, func(r region) bool { return r.name == name })
	if i < 0 {
		return ErrGone
	}
	for _, at := range regions[i].at {
		if _, err := f.WriteAt([]byte{content[at] ^ regions[i].mask}, int64(at)); err != nil {
			return err
		}
	}
	return nil
}
