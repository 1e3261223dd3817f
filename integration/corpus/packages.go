package corpus

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strconv"
	"strings"
)

// Package is a record of the package set. Its JSON is the value that tests and measurements produce.
type Package struct {
	Name          string   `json:"package"`
	Version       string   `json:"version"`
	Section       string   `json:"section"`
	Priority      string   `json:"priority"`
	Architecture  string   `json:"architecture"`
	Maintainer    string   `json:"maintainer"`
	Homepage      string   `json:"homepage,omitempty"`
	Description   string   `json:"description"`    // one line
	InstalledSize int64    `json:"installed_size"` // in KiB
	Size          int64    `json:"size"`           // in bytes
	Depends       []string `json:"depends,omitempty"`
	Tags          []string `json:"tags,omitempty"` // facet::subject, given by people; half of the packages have none
}

// PackageFields are the fields of a Package, as a topic's search.fields.
const PackageFields = "package:keyword,version:keyword,section:keyword,priority:keyword,architecture:keyword,maintainer:text,homepage:keyword," +
	"description:text,installed_size:long,size:long,depends:keyword,tags:keyword"

// JSON is the value of the package's record.
func (p *Package) JSON() []byte {
	text, err := json.Marshal(p)
	if err != nil {
		panic(err) // strings and numbers
	}
	return text
}

// Set is a package set.
type Set struct {
	Origin   string // shown to readers of the results
	Packages []Package
}

// fewPackages is the count below which apt knows only the installed packages.
const fewPackages = 20_000

// Packages returns apt's package list in its order, or a generated set if that list is too short.
func Packages(ctx context.Context) (Set, error) {
	out, err := exec.CommandContext(ctx, "apt-cache", "dumpavail").Output()
	switch {
	case ctx.Err() != nil:
		return Set{}, ctx.Err()
	case errors.Is(err, exec.ErrNotFound):
		return Generated(), nil
	case err != nil:
		return Set{}, fmt.Errorf("apt-cache dumpavail: %w", err)
	}
	list, err := readPackages(bytes.NewReader(out))
	if err != nil {
		return Set{}, fmt.Errorf("apt-cache dumpavail: %w", err)
	}
	if len(list) < fewPackages {
		return Generated(), nil
	}
	return Set{Origin: fmt.Sprintf("%d packages of `apt-cache dumpavail`", len(list)), Packages: list}, nil
}

// maxStanzaLine is far above the longest list of dependencies.
const maxStanzaLine = 1 << 20

// readPackages reads stanzas of "Name: value" lines. A line that begins with a space continues the previous value.
func readPackages(r io.Reader) ([]Package, error) {
	var list []Package
	stanza, last := map[string]string{}, ""
	finish := func() error {
		if len(stanza) == 0 {
			return nil
		}
		p, err := packageOf(stanza)
		list, stanza = append(list, p), map[string]string{}
		return err
	}
	in := bufio.NewScanner(r)
	in.Buffer(nil, maxStanzaLine)
	for in.Scan() {
		line := in.Text()
		if line == "" {
			if err := finish(); err != nil {
				return nil, err
			}
			continue
		}
		if strings.HasPrefix(line, " ") {
			stanza[last] += line
			continue
		}
		name, value, _ := strings.Cut(line, ":")
		last = name
		stanza[last] = strings.TrimSpace(value)
	}
	return list, errors.Join(in.Err(), finish())
}

func packageOf(stanza map[string]string) (Package, error) {
	p := Package{
		Name: stanza["Package"], Version: stanza["Version"], Section: stanza["Section"], Priority: stanza["Priority"],
		Architecture: stanza["Architecture"], Maintainer: stanza["Maintainer"], Homepage: stanza["Homepage"],
		Description: stanza["Description"], Tags: listOf(stanza["Tag"]),
	}
	for _, d := range listOf(stanza["Depends"]) {
		name, _, _ := strings.Cut(d, " ") // without the version, and of alternatives the first
		p.Depends = append(p.Depends, name)
	}
	for name, into := range map[string]*int64{"Installed-Size": &p.InstalledSize, "Size": &p.Size} {
		text := stanza[name]
		if text == "" {
			continue
		}
		var err error
		*into, err = strconv.ParseInt(text, 10, 64)
		if err != nil {
			return p, fmt.Errorf("%s of package %s: %w", name, p.Name, err)
		}
	}
	return p, nil
}

// listOf splits at commas.
func listOf(text string) []string {
	var list []string
	for item := range strings.SplitSeq(text, ",") {
		item = strings.TrimSpace(item)
		if item != "" {
			list = append(list, item)
		}
	}
	return list
}
