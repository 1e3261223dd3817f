package main

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"maps"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

var sample = release{root: "../..", version: "v1.2.3", commit: "0123456789abcdef", time: time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)}

func TestVersions(t *testing.T) {
	for _, c := range []struct{ own, earlier, want string }{
		{"", "", "v0.0.0-20200102030405-0123456789ab"},
		{"nightly v2", "v1.9.0 v1.10.0 nightly v2", "v1.10.1-0.20200102030405-0123456789ab"},
		{"v1.0.0 v1.0.0-rc.1", "v1.0.0 v1.0.0-rc.1", "v1.0.0"},
	} {
		if got := sample.versionByTags(c.own, c.earlier); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
	for _, wrong := range []string{"1.2.3", "v1.2", "v1.2.3 -X"} {
		if _, err := newRelease(sample.root, wrong); err == nil || !strings.Contains(err.Error(), "semantic") {
			t.Errorf("%q: %v", wrong, err)
		}
	}
}

func TestPackingDependsOnNoTimeFolderOrUmask(t *testing.T) {
	files := []file{{name: "chronik", installed: "/usr/bin/chronik", program: true, data: []byte("a program")}}
	packAll := func(t *testing.T, umask int) map[string][]byte {
		defer syscall.Umask(syscall.Umask(umask))
		results := map[string][]byte{"oci": sample.ociArchive([]image{sample.image("amd64", files)}), "cdx": sample.cycloneDX(nil, nil)}
		var err error
		results["chart"], err = sample.chart()
		if err != nil {
			t.Fatal(err)
		}
		for format := range packagers {
			results[format], err = sample.pack(format, "amd64", files, t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
		}
		return results
	}
	today := packAll(t, 0o022)
	synctest.Test(t, func(t *testing.T) { // in the year 2000
		for format, data := range packAll(t, 0o077) {
			if !bytes.Equal(data, today[format]) {
				t.Errorf("%s differs", format)
			}
		}
	})
}

func TestChartNamesThePublishedImages(t *testing.T) {
	published := sample
	published.registry = "example.org/team"
	chart, err := published.chart()
	if err != nil {
		t.Fatal(err)
	}
	unzipped, err := gzip.NewReader(bytes.NewReader(chart))
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(unzipped)
	for _, want := range []string{`registry: "example.org/team"`, "appVersion: v1.2.3"} {
		if err != nil || !bytes.Contains(text, []byte(want)) {
			t.Errorf("the chart lacks %s (%v)", want, err)
		}
	}
}

func TestLicenseFiles(t *testing.T) {
	for name, counts := range map[string]bool{"LICENSE": true, "LICENSE.BSD": true, "NOTICE.txt": true, "license.go": false} {
		dir := t.TempDir()
		if err := os.WriteFile(dir+"/"+name, []byte("terms"), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := termsIn(dir); (err == nil) != counts {
			t.Errorf("a module with only %s: %v", name, err)
		}
	}
}

func TestImageRunsAsTheDockerfileSays(t *testing.T) {
	text, err := os.ReadFile("../../Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	c, says := sample.container(), map[string]string{}
	for line := range strings.Lines(string(text)) {
		word, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		says[word] = rest
	}
	list := func(words []string) string { return `["` + strings.Join(words, `", "`) + `"]` }
	h := c.Healthcheck
	for word, ours := range map[string]string{
		"USER": c.User, "ENTRYPOINT": list(c.Entrypoint), "CMD": list(c.Cmd), "ENV": strings.Join(c.Env, " "),
		"HEALTHCHECK": fmt.Sprintf("--interval=%v --timeout=%v --start-period=%v CMD %s", h.Interval, h.Timeout, h.StartPeriod, list(h.Test[1:])),
	} {
		if says[word] != ours {
			t.Errorf("%s is %s there, and %s here", word, says[word], ours)
		}
	}
	ports := map[string]struct{}{}
	for port := range strings.FieldsSeq(says["EXPOSE"]) {
		if !strings.Contains(port, "/") {
			port += "/tcp"
		}
		ports[port] = struct{}{}
	}
	if _, ok := c.Volumes[says["VOLUME"]]; !ok || !maps.Equal(ports, c.ExposedPorts) {
		t.Errorf("%v and %s there, %v and %v here", ports, says["VOLUME"], c.ExposedPorts, c.Volumes)
	}
}
