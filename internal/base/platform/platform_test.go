package platform

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestShortPathLeadsToARelativeDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	dir := strings.Repeat("long", 50)
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	short, done, err := ShortPath(dir)
	if err != nil || len(short) > 40 {
		t.Fatalf("%q, %v", short, err)
	}
	if err := errors.Join(os.WriteFile(filepath.Join(short, "file"), nil, 0o600), done()); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(dir, "file")); err != nil {
		t.Errorf("the file is not in the directory: %v", err)
	}
	if _, err := os.Lstat(short); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%s is left: %v", short, err)
	}
}

func TestExecutableIsThisProgram(t *testing.T) {
	path, err := Executable()
	found, statErr := os.Stat(path)
	own, ownErr := os.Stat(os.Args[0])
	if err := errors.Join(err, statErr, ownErr); err != nil || !os.SameFile(found, own) {
		t.Errorf("%s is not %s: %v", path, os.Args[0], err)
	}
}

func TestSpaceCallsKeepTheOtherBytes(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	const page = 4096
	want := strings.Repeat("\x00", page) + "kept"
	_, err = f.WriteString(want)
	StartWriteback(f, 0, page)
	for _, err := range []error{err, Preallocate(f, 4*page), PunchHole(f, 0, page), SyncData(f)} {
		if err != nil && !errors.Is(err, errors.ErrUnsupported) {
			t.Error(err)
		}
	}
	if got, err := os.ReadFile(f.Name()); err != nil || string(got) != want {
		t.Errorf("read %d bytes, want %d: %v", len(got), len(want), err)
	}
}
