package memfs

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// crashModel is a simple model of FS, with one directory and a few names.
type crashModel struct {
	m     *FS
	names map[string]*nameModel
	fill  byte // the last byte value written, so that each write is distinguishable
}

var modelNames = []string{"/a", "/b", "/c"}

// nameModel lists the files that a name may refer to after a crash. may starts with the durable file (nil if none),
// followed by every file that the name referred to since the last SyncDir. The last one is current.
type nameModel struct{ may []*fileModel }

func (n *nameModel) now() *fileModel    { return n.may[len(n.may)-1] }
func (n *nameModel) set(f *fileModel)   { n.may = append(n.may, f) }
func (n *nameModel) settle()            { n.may = n.may[len(n.may)-1:] }
func (n *nameModel) allowsAbsent() bool { return slices.Contains(n.may, nil) }

// fileModel is a file: its content now and what a crash may leave. Byte i is one of may[i]; the length
// lies in [short, long].
type fileModel struct {
	now         []byte
	durable     []byte // exactly what the worst crash leaves
	may         [][]byte
	short, long int
}

func (f *fileModel) write(off int, data []byte) {
	f.grow(off + len(data))
	copy(f.now[off:], data)
	for i, b := range data {
		f.may[off+i] = append(f.may[off+i], b)
	}
}

func (f *fileModel) truncate(size int) {
	f.grow(size)
	f.now = f.now[:size]
	for i := size; i < len(f.may); i++ { // a truncated byte may read as zero if the file grows again
		f.may[i] = append(f.may[i], 0)
	}
	f.short = min(f.short, size)
}

// grow extends the file with zeroes to size, unless it is already longer.
func (f *fileModel) grow(size int) {
	for len(f.now) < size {
		f.now = append(f.now, 0)
	}
	for len(f.may) < size {
		f.may = append(f.may, []byte{0})
	}
	f.long = max(f.long, size)
}

func (f *fileModel) settle() {
	f.may = nil
	for _, b := range f.now {
		f.may = append(f.may, []byte{b})
	}
	f.durable = bytes.Clone(f.now)
	f.short, f.long = len(f.now), len(f.now)
}

// allows returns an error if a crash of f cannot result in got.
func (f *fileModel) allows(got []byte) error {
	if len(got) < f.short || len(got) > f.long {
		return fmt.Errorf("length %d outside [%d, %d]", len(got), f.short, f.long)
	}
	for i, b := range got {
		if !bytes.Contains(f.may[i], []byte{b}) {
			return fmt.Errorf("byte %d is %q, want one of %q", i, b, f.may[i])
		}
	}
	return nil
}

func newCrashModel(t *rapid.T) *crashModel {
	h := &crashModel{m: New(), names: map[string]*nameModel{}}
	for _, name := range modelNames {
		h.names[name] = &nameModel{may: []*fileModel{nil}}
	}
	return h
}

func (h *crashModel) pick(t *rapid.T) (string, *nameModel) {
	name := rapid.SampledFrom(modelNames).Draw(t, "name")
	return name, h.names[name]
}

// existing picks an existing file.
func (h *crashModel) existing(t *rapid.T) (string, *fileModel) {
	name, n := h.pick(t)
	if n.now() == nil {
		t.Skip("no such file")
	}
	return name, n.now()
}

func (h *crashModel) with(t *rapid.T, name string, do func(vfs.File) error) {
	f := open(t, h.m, name, os.O_RDWR)
	must(t, errors.Join(do(f), f.Close()))
}

func (h *crashModel) create(t *rapid.T) {
	name, n := h.pick(t)
	if n.now() != nil {
		t.Skip("exists")
	}
	put(t, h.m, name, "")
	n.set(&fileModel{})
}

func (h *crashModel) write(t *rapid.T) {
	name, file := h.existing(t)
	off, size := rapid.IntRange(0, 1500).Draw(t, "off"), rapid.IntRange(1, 1500).Draw(t, "size")
	h.fill = max(1, h.fill+1)
	data := bytes.Repeat([]byte{h.fill}, size)
	h.with(t, name, func(f vfs.File) error {
		_, err := f.WriteAt(data, int64(off))
		return err
	})
	file.write(off, data)
}

func (h *crashModel) truncate(t *rapid.T) {
	name, file := h.existing(t)
	size := rapid.IntRange(0, 3000).Draw(t, "size")
	h.with(t, name, func(f vfs.File) error { return f.Truncate(int64(size)) })
	file.truncate(size)
}

func (h *crashModel) sync(t *rapid.T) {
	name, file := h.existing(t)
	h.with(t, name, vfs.File.Sync)
	file.settle()
}

func (h *crashModel) syncDir(t *rapid.T) {
	must(t, h.m.SyncDir("/"))
	for _, n := range h.names {
		n.settle()
	}
}

func (h *crashModel) rename(t *rapid.T) {
	from, file := h.existing(t)
	to, target := h.pick(t)
	must(t, h.m.Rename(from, to))
	if from != to {
		target.set(file)
		h.names[from].set(nil)
	}
}

func (h *crashModel) remove(t *rapid.T) {
	name, _ := h.existing(t)
	must(t, h.m.Remove(name))
	h.names[name].set(nil)
}

// crash checks the results of all kinds of power loss, and that the original is unchanged.
func (h *crashModel) crash(t *rapid.T) {
	seed := rapid.Uint64().Draw(t, "seed")
	h.check(t, h.m.Crash(rand.New(rand.NewPCG(seed, 1))))
	h.checkLost(t, h.m.CrashLoseAll())
	h.checkLost(t, h.m.CrashKeepAll().CrashLoseAll())
	h.checkNow(t, h.m.CrashKeepAll())
	for _, clone := range []*FS{h.m.CrashKeepAll(), h.m.CrashLoseAll()} {
		scribble(t, clone)
	}
	h.checkNow(t, h.m)
	h.checkLost(t, h.m.CrashLoseAll())
}

// scribble overwrites all files in place, to show that two file systems share nothing.
func scribble(t *rapid.T, m *FS) {
	for _, name := range listing(t, m, "/") {
		f := open(t, m, "/"+name, os.O_RDWR)
		_, err := f.WriteAt([]byte("scribble"), 0)
		must(t, errors.Join(err, f.Sync(), f.Close()))
	}
}

// reboot continues from the state after a crash, all of which is durable.
func (h *crashModel) reboot(t *rapid.T) {
	after := h.m.Crash(rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 2)))
	h.check(t, after)
	h.m = after
	for _, name := range modelNames {
		h.names[name] = &nameModel{may: []*fileModel{nil}}
		if data, err := vfs.ReadFile(after, name, 1<<20); err == nil {
			file := &fileModel{now: data}
			file.settle()
			h.names[name].may[0] = file
		}
	}
}

// check compares the state after a power loss with the model.
func (h *crashModel) check(t *rapid.T, after *FS) {
	for name, n := range h.names {
		got, err := vfs.ReadFile(after, name, 1<<20)
		if err != nil {
			if !n.allowsAbsent() {
				t.Fatalf("%s is durable, but after the crash: %v", name, err)
			}
			continue
		}
		reasons := []error{errors.New("it is no file of this name")}
		for _, file := range n.may {
			if file == nil {
				continue
			}
			reason := file.allows(got)
			if reason == nil {
				reasons = nil
				break
			}
			reasons = append(reasons, reason)
		}
		if reasons != nil {
			t.Fatalf("%s holds what it cannot: %v", name, errors.Join(reasons...))
		}
	}
}

// checkLost is check for a crash that lost all it could.
func (h *crashModel) checkLost(t *rapid.T, after *FS) {
	for name, n := range h.names {
		got, err := vfs.ReadFile(after, name, 1<<20)
		durable := n.may[0]
		switch {
		case durable == nil && err == nil:
			t.Fatalf("%s survived without a sync", name)
		case durable != nil && (err != nil || !bytes.Equal(got, durable.durable)):
			t.Fatalf("%s holds %d bytes (%v), not the %d that were synced", name, len(got), err, len(durable.durable))
		}
	}
}

func (h *crashModel) checkNow(t *rapid.T, m *FS) {
	for name, n := range h.names {
		got, err := vfs.ReadFile(m, name, 1<<20)
		if n.now() == nil {
			if err == nil {
				t.Fatalf("%s exists", name)
			}
			continue
		}
		if err != nil || !bytes.Equal(got, n.now().now) {
			t.Fatalf("%s reads %d bytes (%v), want %d", name, len(got), err, len(n.now().now))
		}
	}
}
