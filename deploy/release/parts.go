package main

import (
	"crypto/sha256"
	"debug/buildinfo"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"
)

// part is a module that is linked into the program.
type part struct {
	path, version string
	terms         []byte // its licenses and notices
}

// partsOf reads the module list from the binary, so it excludes modules that only tests use.
func (r release) partsOf(binary string) ([]part, error) {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return nil, err
	}
	parts, list := []part{{path: "stdlib", version: strings.TrimPrefix(info.GoVersion, "go")}}, []string{"list", "-m", "-f", "{{.Dir}}"}
	for _, m := range info.Deps {
		parts, list = append(parts, part{path: m.Path, version: m.Version}), append(list, m.Path)
	}
	goRoot, err := r.run(nil, "go", "env", "GOROOT")
	if err != nil {
		return nil, err
	}
	modules, err := r.run(nil, "go", list...)
	if err != nil {
		return nil, err
	}
	dirs := strings.Split(goRoot+modules, "\n")
	for i := range parts {
		parts[i].terms, err = termsIn(dirs[i])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", parts[i].path, err)
		}
	}
	return parts, nil
}

var termsFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice|patents)([-._][\w.-]+)?$`)

func termsIn(dir string) (terms []byte, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		if !entry.IsDir() && termsFile.MatchString(entry.Name()) && filepath.Ext(entry.Name()) != ".go" {
			text, err := os.ReadFile(filepath.Join(dir, entry.Name()))
			if err != nil {
				return nil, err
			}
			terms = fmt.Appendf(terms, "\n%s\n", text)
		}
	}
	if terms == nil {
		return nil, fmt.Errorf("%s has no license file: find out whether the module may be redistributed", dir)
	}
	return terms, nil
}

// notices returns the license texts that must be distributed with the parts.
func (r release) notices(parts []part) []byte {
	text := []byte("Chronik contains Go's standard library and these modules, unchanged. `go mod download MODULE@VERSION` fetches the source of one.\n")
	if !r.operator {
		text = append(text, "Its web console contains Preact, whose MIT license is at the top of /console/assets/app.js.\n"...)
	}
	for _, p := range parts {
		text = fmt.Appendf(text, "\n======== %s@%s\n%s", p.path, p.version, p.terms)
	}
	return text
}

// cycloneDX lists the parts for tools that look for known vulnerabilities.
func (r release) cycloneDX(binary []byte, parts []part) []byte {
	component := func(kind cdx.ComponentType, path, version string) cdx.Component {
		purl := "pkg:golang/" + path + "@" + strings.ReplaceAll(version, "+", "%2B")
		return cdx.Component{BOMRef: purl, Type: kind, Name: path, Version: version, PackageURL: purl}
	}
	module := strings.TrimPrefix(homepage, "https://")
	if r.operator {
		module += "/" + operatorDir
	}
	program := component(cdx.ComponentTypeApplication, module, r.version)
	program.Licenses = &cdx.Licenses{{License: &cdx.License{ID: spdxID}}}
	program.Hashes = &[]cdx.Hash{{Algorithm: cdx.HashAlgoSHA256, Value: fmt.Sprintf("%x", sha256.Sum256(binary))}}
	var libraries []cdx.Component
	for _, p := range parts {
		libraries = append(libraries, component(cdx.ComponentTypeLibrary, p.path, p.version))
	}
	bom := cdx.NewBOM()
	bom.Metadata, bom.Components = &cdx.Metadata{Timestamp: r.time.Format(time.RFC3339), Component: &program}, &libraries
	return asJSON(bom)
}
