package main

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/goreleaser/nfpm/v2"
	"github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
	"github.com/goreleaser/nfpm/v2/rpm"
)

var packagers = map[string]nfpm.Packager{"deb": deb.Default, "rpm": rpm.DefaultRPM}

// pack builds a package in one of the formats of packagers. nfpm reads its input from files, which are written to work.
func (r release) pack(format, arch string, list []file, work string) ([]byte, error) {
	info := &nfpm.Info{
		Name: "chronik", Arch: arch, Version: r.version, Release: "1", MTime: r.time,
		Section: "database", Priority: "optional", Maintainer: "The Chronik maintainers", Homepage: homepage, License: spdxID,
		Description: summary + "\nOne static binary serves Kafka's protocol and Elasticsearch's search API.\nIt is its own command line tool, too.",
	}
	script := func(name string) string { return filepath.Join(r.root, "deploy/release/scripts", name+".sh") }
	info.Scripts = nfpm.Scripts{PreInstall: script("before-install"), PostInstall: script("reload"), PreRemove: script("before-remove"), PostRemove: script("reload")}
	info.Deb.Predepends, info.RPM.BuildHost = []string{"passwd"}, "chronik"
	if format == "rpm" {
		info.Depends = []string{"/usr/sbin/useradd"}
	}
	info.Contents = files.Contents{
		// The configuration holds keys, so only root and the node may read it.
		{Destination: configDir, Type: files.TypeDir, FileInfo: &files.ContentFileInfo{Group: "chronik", Mode: 0o750, MTime: r.time}},
		{Destination: docDir, Type: files.TypeDir, FileInfo: &files.ContentFileInfo{Mode: 0o755, MTime: r.time}},
	}
	for _, f := range list {
		content := &files.Content{
			Source: filepath.Join(work, filepath.Base(f.name)), Destination: f.installed,
			FileInfo: &files.ContentFileInfo{Mode: fs.FileMode(f.mode()), MTime: r.time},
		}
		if strings.HasPrefix(f.installed, configDir) {
			content.Type = files.TypeConfigNoReplace
		}
		if format == "rpm" {
			content.Destination = strings.Replace(f.installed, "zsh/vendor-completions", "zsh/site-functions", 1)
		}
		if err := os.WriteFile(content.Source, f.data, 0o600); err != nil {
			return nil, err
		}
		info.Contents = append(info.Contents, content)
	}
	var out bytes.Buffer
	err := packagers[format].Package(nfpm.WithDefaults(info), &out)
	return out.Bytes(), err
}
