package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"
)

// release is a commit under a version.
type release struct {
	root    string // the checkout
	version string // v1.2.3
	commit  string
	time    time.Time // of the commit

	registry string // of the images that the chart names; may be empty
	operator bool   // the program is the operator
}

// program is the name of the binary and of its image.
func (r release) program() string {
	if r.operator {
		return "chronik-operator"
	}
	return "chronik"
}

// newRelease reads a checkout. Without a version it names the commit as the go command does.
func newRelease(root, version string) (release, error) {
	r := release{root: root, version: version}
	if version != "" && !isVersion(version) {
		return r, fmt.Errorf("version %q: want a semantic version such as v1.2.3 or v1.2.3-rc.1", version)
	}
	var err error
	git := func(args ...string) (out string) {
		if err == nil {
			out, err = r.run(nil, "git", args...)
		}
		return out
	}
	head, changes := git("log", "-1", "--no-show-signature", "--format=%H %ct"), git("status", "--porcelain")
	own, earlier := git("tag", "--points-at", "HEAD"), git("tag", "--merged", "HEAD")
	if err != nil {
		return r, fmt.Errorf("a release is made of a git checkout: %w", err)
	}
	var seconds int64
	if _, err := fmt.Sscan(head, &r.commit, &seconds); err != nil {
		return r, fmt.Errorf("git log says %q: %w", head, err)
	}
	r.time = time.Unix(seconds, 0).UTC()
	if r.version == "" {
		r.version = r.versionByTags(own, earlier)
	}
	if changes != "" {
		r.version += "+dirty"
	}
	return r, nil
}

func isVersion(v string) bool { return semver.IsValid(v) && semver.Canonical(v) == v }

// versionByTags is the commit's own tag, or else a version that sorts between the newest earlier tag and any later one.
func (r release) versionByTags(own, earlier string) string {
	newest := func(tags string) string {
		versions := slices.DeleteFunc(strings.Fields(tags), func(tag string) bool { return !isVersion(tag) })
		return slices.MaxFunc(append(versions, ""), semver.Compare)
	}
	if tag := newest(own); tag != "" {
		return tag
	}
	return module.PseudoVersion("", newest(earlier), r.time, r.commit[:12])
}

// number returns the version as it appears in file names.
func (r release) number() string { return strings.TrimPrefix(r.version, "v") }

// build compiles the program into dir and returns its path. It overrides the variables that would change the bytes.
func (r release) build(system, arch, dir string) (string, error) {
	path, main := filepath.Join(dir, r.program()+"-"+system+"-"+arch), "./cmd/chronik"
	if r.operator {
		main = "."
	}
	_, err := r.run([]string{
		"GOOS=" + system, "GOARCH=" + arch, "GOAMD64=v1", "GOARM64=v8.0", "CGO_ENABLED=0", "GOEXPERIMENT=", "GOFIPS140=off", "GOFLAGS=-mod=readonly", "GOWORK=off",
	}, "go", "build", "-trimpath", "-gcflags=all=-dwarf=false", "-buildvcs=false", "-ldflags", "-s -w -X main.version="+r.version, "-o", path, main)
	return path, err
}

// run returns what a tool prints in the directory of the program's module.
func (r release) run(env []string, program string, args ...string) (string, error) {
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env, cmd.Stderr = r.root, append(os.Environ(), env...), os.Stderr
	if r.operator {
		cmd.Dir = filepath.Join(r.root, operatorDir)
	}
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%v: %w", cmd, err)
	}
	return string(out), nil
}
