package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/integration/corpus"
)

var fieldsOf = map[string]string{"packages": corpus.PackageFields, "json": corpus.JSONFields, "lines": "_value:text"}

func open(kind, dir string) (*chunk.Set, error) {
	config, err := mapping.ParseConfig(map[string]string{mapping.KeyFields: fieldsOf[kind], mapping.KeyKey: strconv.FormatBool(kind == "packages")})
	if err != nil {
		return nil, err
	}
	return chunk.Open(context.Background(), chunk.Options{Dir: dir, TopicID: "bench", Config: config, Pool: chunk.NewPool(0)})
}

// built is the cost of indexing.
type built struct {
	Docs  int     `json:"docs"`
	CPU   float64 `json:"us_per_doc"`
	Size  float64 `json:"bytes_per_byte"`
	Peak  float64 `json:"peak_mib"`
	Parts int     `json:"parts"`
}

func build(kind, file, dir string, every int) (err error) {
	if fieldsOf[kind] == "" {
		return fmt.Errorf("%q is none of packages, json and lines", kind)
	}
	set, err := open(kind, dir)
	if err != nil {
		return err
	}
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	b := &batch{set: set}
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, 1<<20)
	began, input := cpuTime(), 0
	for lines.Scan() {
		n, err := b.add(lines.Bytes())
		if err != nil {
			return err
		}
		input += n
		if len(b.records) == every {
			if err := b.commit(); err != nil {
				return err
			}
		}
	}
	ctx := context.Background()
	if err := errors.Join(lines.Err(), b.commit(), set.Flush(ctx)); err != nil {
		return err
	}
	done := built{Docs: int(b.next), CPU: float64((cpuTime() - began).Microseconds()) / float64(b.next), Peak: memory("VmHWM"), Parts: set.Stats().Chunks}
	if err := set.Close(ctx); err != nil {
		return err
	}
	size, err := treeBytes(dir)
	done.Size = float64(size) / float64(input)
	return errors.Join(err, print(done))
}

// batch is records that are committed together.
type batch struct {
	set     *chunk.Set
	next    int64
	records []mapping.Record
	memory  []byte
}

// add adds a record and returns the length of its value.
func (b *batch) add(line []byte) (int, error) {
	parts := bytes.SplitN(line, []byte("\t"), 3)
	if len(parts) != 3 {
		return 0, fmt.Errorf("line %d has no time, key and value", b.next+1)
	}
	ms, err := strconv.ParseInt(string(parts[0]), 10, 64)
	if err != nil {
		return 0, err
	}
	r := mapping.Record{Offset: b.next, Timestamp: ms, Value: b.keep(parts[2])}
	if len(parts[1]) > 0 {
		r.Key = b.keep(parts[1])
	}
	b.records = append(b.records, r)
	b.next++
	return len(r.Value), nil
}

func (b *batch) keep(p []byte) []byte {
	start := len(b.memory)
	b.memory = append(b.memory, p...)
	return b.memory[start:len(b.memory):len(b.memory)]
}

// commit also seals what can be sealed, as the broker does.
func (b *batch) commit() error {
	if len(b.records) == 0 {
		return nil
	}
	ctx := context.Background()
	_, err := b.set.Index(ctx, chunk.Batch{From: b.next - int64(len(b.records)), To: b.next, Records: b.records, Border: true})
	if err == nil && b.set.Unsealed() > 0 {
		err = b.set.Seal(ctx)
	}
	b.records, b.memory = b.records[:0], b.memory[:0]
	return err
}

func treeBytes(dir string) (size int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		info, err := e.Info()
		if err == nil {
			size += info.Size()
		}
		return err
	})
	return size, err
}
