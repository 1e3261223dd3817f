package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	configDir = "/etc/chronik/"
	docDir    = "/usr/share/doc/chronik/"
)

// file is a file in an archive, a package or an image.
type file struct {
	name      string // in an archive; that of a directory ends with a slash
	installed string // where the deb puts it
	program   bool
	owner     int // user and group
	data      []byte
}

func (f file) mode() int64 {
	if f.program || strings.HasSuffix(f.name, "/") {
		return 0o755
	}
	return 0o644
}

// commonFiles are the same for all architectures. chronik is the program, built for this machine.
func (r release) commonFiles(chronik string) (files []file, failed error) {
	read := func(name string) []byte {
		data, err := os.ReadFile(filepath.Join(r.root, name))
		failed = errors.Join(failed, err)
		return data
	}
	ask := func(args ...string) []byte {
		out, err := r.run(nil, chronik, args...)
		failed = errors.Join(failed, err)
		return []byte(out)
	}
	files = []file{
		{name: "chronik.yaml", installed: configDir + "chronik.yaml", data: read("deploy/systemd/chronik.yaml")},
		{name: "chronik.service", installed: "/usr/lib/systemd/system/chronik.service", data: read("deploy/systemd/chronik.service")},
		{name: "chronik.1.gz", installed: "/usr/share/man/man1/chronik.1.gz", data: gzipped(ask("man", "--date", r.time.Format(time.DateOnly)))},
		{name: "completions/chronik.bash", installed: "/usr/share/bash-completion/completions/chronik", data: ask("completion", "bash")},
		{name: "completions/chronik.fish", installed: "/usr/share/fish/vendor_completions.d/chronik.fish", data: ask("completion", "fish")},
		{name: "completions/_chronik", installed: "/usr/share/zsh/vendor-completions/_chronik", data: ask("completion", "zsh")},
	}
	return files, failed
}

// tar is an archive of the files, with a prefix before each name.
func (r release) tar(prefix string, files []file) []byte {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, f := range files {
		inMemory(w.WriteHeader(&tar.Header{Name: prefix + f.name, Mode: f.mode(), Uid: f.owner, Gid: f.owner, Size: int64(len(f.data)), ModTime: r.time}))
		_, err := w.Write(f.data)
		inMemory(err)
	}
	inMemory(w.Close())
	return out.Bytes()
}

func gzipped(data []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err := w.Write(data)
	inMemory(errors.Join(err, w.Close()))
	return out.Bytes()
}

func asJSON(value any) []byte {
	data, err := json.MarshalIndent(value, "", "  ")
	inMemory(err)
	return data
}

// inMemory panics on the error of an encoder that writes to memory, which only a bug can cause.
func inMemory(err error) {
	if err != nil {
		panic(err)
	}
}
