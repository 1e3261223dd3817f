// Package bundle builds the debug bundle for diagnosing a slow or stuck cluster. It contains no records or secrets:
// profiles and stacks name functions but not their arguments, and it reads neither the command line nor the
// environment.
package bundle

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"runtime/pprof"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/platform"
)

// Watch is how long the CPU is profiled. The metrics are read before and after that time.
const Watch = 2 * time.Second

// Node holds the data that the broker supplies for a bundle.
type Node struct {
	States  map[string]any // each becomes NAME.json
	Metrics prometheus.Gatherer
	Log     *Log
}

// Pack returns a zip archive with this process's diagnostics. missing.txt lists what could not be collected, and why.
func Pack(ctx context.Context, n Node) ([]byte, error) {
	a := newArchive()
	for name, state := range n.States {
		a.add(name+".json", func(w io.Writer) error {
			out := json.NewEncoder(w)
			out.SetIndent("", "  ")
			return out.Encode(state)
		})
	}
	a.add("metrics-1.txt", n.writeMetrics)
	a.add("cpu.pprof", func(w io.Writer) error {
		err := pprof.StartCPUProfile(w)
		if err == nil {
			defer pprof.StopCPUProfile()
		}
		return errors.Join(err, deadline.Sleep(ctx, Watch))
	})
	a.add("metrics-2.txt", n.writeMetrics)
	a.add("heap.pprof", pprof.WriteHeapProfile)
	a.add("stacks.txt", func(w io.Writer) error { return pprof.Lookup("goroutine").WriteTo(w, 1) }) // 2 would print arguments
	a.add("log.txt", n.Log.copyTo)
	if !platform.HasProc {
		return a.close()
	}
	for _, name := range []string{"self/limits", "self/mounts", "self/status", "meminfo", "loadavg", "diskstats", "version"} {
		a.add("system/"+path.Base(name), func(w io.Writer) error {
			text, err := os.ReadFile("/proc/" + name)
			if err == nil {
				_, err = w.Write(text)
			}
			return err
		})
	}
	return a.close()
}

func (n Node) writeMetrics(w io.Writer) error {
	families, err := n.Metrics.Gather()
	for _, f := range families {
		_, e := expfmt.MetricFamilyToText(w, f)
		err = errors.Join(err, e)
	}
	return err
}

// Part is the result of Pack on one node, or the error that prevented it.
type Part struct {
	Node    int32
	Archive []byte
	Err     error
}

// Join returns one archive, with a folder for each node.
func Join(parts []Part) ([]byte, error) {
	a := newArchive()
	for _, p := range parts {
		folder := fmt.Sprint("node-", p.Node)
		if p.Err == nil {
			p.Err = a.include(folder, p.Archive)
		}
		a.note(folder, p.Err)
	}
	return a.close()
}

type archive struct {
	out     bytes.Buffer
	zip     *zip.Writer
	missing []byte
}

func newArchive() *archive {
	a := &archive{}
	a.zip = zip.NewWriter(&a.out)
	return a
}

func (a *archive) add(name string, write func(io.Writer) error) {
	w, err := a.zip.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: time.Now()})
	if err == nil {
		err = write(w)
	}
	a.note(name, err)
}

func (a *archive) note(name string, err error) {
	if err != nil {
		a.missing = fmt.Appendf(a.missing, "%s: %v\n", name, err)
	}
}

// include copies the files of another archive into a folder, without unpacking them.
func (a *archive) include(folder string, other []byte) error {
	in, err := zip.NewReader(bytes.NewReader(other), int64(len(other)))
	if err != nil {
		return err
	}
	for _, f := range in.File {
		f.Name = folder + path.Clean("/"+f.Name)
		if err := a.zip.Copy(f); err != nil {
			return err
		}
	}
	return nil
}

func (a *archive) close() ([]byte, error) {
	if len(a.missing) > 0 {
		a.add("missing.txt", func(w io.Writer) error {
			_, err := w.Write(a.missing)
			return err
		})
	}
	err := a.zip.Close()
	return a.out.Bytes(), err
}
