package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/chronik-stream/chronik/internal/confluent"
)

// schemaExport is the file that export writes and import reads.
type schemaExport struct {
	Schemas []*confluent.Schema         `json:"schemas"`
	Configs map[string]confluent.Config `json:"configs"` // by subject; "" is the registry
}

// readSubject returns the versions of a subject as they were registered.
func readSubject(a *app, from *confluent.Client, subject string, deleted bool) (list []*confluent.Schema, _ error) {
	var all, live []int32
	if err := from.Get(a.ctx, fmt.Sprint(versionsPath(subject), "?deleted=", deleted), &all); err != nil {
		return nil, err
	}
	if err := from.Get(a.ctx, versionsPath(subject), &live); err != nil && !confluent.Is(err, confluent.SubjectNotFound) {
		return nil, err
	}
	for _, version := range all {
		s, err := from.Version(a.ctx, confluent.Reference{Subject: subject, Version: version})
		if err != nil {
			return nil, err
		}
		s.Subject, s.Version, s.Deleted = subject, version, !slices.Contains(live, version)
		list = append(list, s)
	}
	return list, nil
}

func readRegistry(a *app, from *confluent.Client) (*schemaExport, error) {
	all := &schemaExport{Schemas: []*confluent.Schema{}, Configs: map[string]confluent.Config{}}
	var subjects []string
	if err := from.Get(a.ctx, "/subjects?deleted=true", &subjects); err != nil {
		return nil, err
	}
	for _, subject := range append(subjects, "") {
		var config confluent.Config
		err := from.Get(a.ctx, "/config"+confluent.Segment(subject), &config)
		if err == nil {
			all.Configs[subject] = confluent.Config{Compatibility: config.Level, Normalize: config.Normalize}
		} else if confluent.Is(err, confluent.NoSubjectConfig, confluent.SubjectNotFound) {
			err = nil
		}
		var versions []*confluent.Schema
		if err == nil && subject != "" {
			versions, err = readSubject(a, from, subject, true)
		}
		if err != nil {
			return nil, fmt.Errorf("read subject %q: %w", subject, err)
		}
		all.Schemas = append(all.Schemas, versions...)
	}
	return all, nil
}

type schemaExportCmd struct{ registryFlags }

func (c *schemaExportCmd) Run(a *app) error {
	all, err := readRegistry(a, c.registry())
	if err != nil {
		return err
	}
	return a.printJSON(all)
}

type schemaImportCmd struct {
	registryFlags
	Source   string `arg:"" help:"URL of a registry, which may have USER:PASSWORD@, or a file from 'chronik schema export', or - for standard input."`
	SourceCA string `name:"source-ca" help:"CA bundle (PEM) that verifies that registry. Default: the system's CAs." placeholder:"FILE" env:"-"`
}

func (c *schemaImportCmd) readsStdin() bool { return c.Source == "-" }

func (c *schemaImportCmd) read(a *app) (all *schemaExport, _ error) {
	if isURL(c.Source) {
		from, err := c.otherRegistry(c.Source, c.SourceCA)
		if err != nil {
			return nil, err
		}
		return readRegistry(a, from)
	}
	text, err := a.readFile(c.Source)
	if err == nil && (json.Unmarshal(text, &all) != nil || all == nil ||
		all.Schemas == nil || slices.Contains(all.Schemas, nil)) {
		err = fmt.Errorf("%s is not the output of `chronik schema export`", c.Source)
	}
	return all, err
}

func (c *schemaImportCmd) Run(a *app) error {
	all, err := c.read(a)
	if err != nil {
		return err
	}
	to := c.registry()
	if err := inImportMode(a.ctx, to, func() error { return all.copyTo(a.ctx, to) }); err != nil {
		return err
	} else if a.json {
		return a.printJSON(map[string]int{"versions": len(all.Schemas)})
	}
	_, err = fmt.Fprintf(a.stdout, "Imported and verified %s.\n", counted(len(all.Schemas), "version"))
	return err
}

// inImportMode restores the mode even if work fails or is interrupted. The registry rejects an id that has other
// content, so existing subjects are no reason to stop.
func inImportMode(ctx context.Context, to *confluent.Client, work func() error) error {
	var old confluent.Mode
	if err := to.Get(ctx, "/mode", &old); err != nil {
		return err
	}
	if err := to.Call(ctx, http.MethodPut, "/mode?force=true", confluent.Mode{Mode: confluent.Import}, nil); err != nil {
		return err
	}
	err := work()
	if failed := to.Call(context.WithoutCancel(ctx), http.MethodPut, "/mode?force=true", old, nil); failed != nil {
		return errors.Join(err, fmt.Errorf("the registry is still in IMPORT mode: %w\n"+
			"Run `chronik schema config --mode readwrite`", failed))
	}
	return err
}

func (all *schemaExport) copyTo(ctx context.Context, to *confluent.Client) error {
	ordered := all.referencesFirst()
	for _, s := range ordered {
		var got confluent.Schema
		err := to.Call(ctx, http.MethodPost, versionsPath(s.Subject), s, &got)
		if err == nil && (got.ID != s.ID || got.GUID != "" && got.GUID != cmp.Or(s.GUID, got.GUID)) {
			err = fmt.Errorf("it has id %d and GUID %s here, instead of %d and %s", got.ID, got.GUID, s.ID, s.GUID)
		}
		if err != nil {
			return fmt.Errorf("import version %d of %s: %w\nThe versions before it are imported, and the command can be "+
				"repeated", s.Version, s.Subject, err)
		}
	}
	for _, s := range slices.Backward(ordered) {
		if !s.Deleted {
			continue
		}
		err := to.Call(ctx, http.MethodDelete, fmt.Sprint(versionsPath(s.Subject), "/", s.Version), nil, nil)
		if err != nil && !confluent.Is(err, confluent.VersionSoftDeleted) {
			return fmt.Errorf("soft-delete version %d of %s: %w", s.Version, s.Subject, err)
		}
	}
	for subject, config := range all.Configs {
		if config == (confluent.Config{}) {
			continue
		}
		if err := to.Call(ctx, http.MethodPut, "/config"+confluent.Segment(subject), config, nil); err != nil {
			return fmt.Errorf("set the compatibility of subject %q: %w", subject, err)
		}
	}
	return nil
}

func (all *schemaExport) referencesFirst() (ordered []*confluent.Schema) {
	waiting := map[confluent.Reference]*confluent.Schema{}
	for _, s := range all.Schemas {
		waiting[confluent.Reference{Subject: s.Subject, Version: s.Version}] = s
	}
	var add func(subject string, version int32)
	add = func(subject string, version int32) {
		key := confluent.Reference{Subject: subject, Version: version}
		if s := waiting[key]; s != nil {
			delete(waiting, key)
			for _, r := range s.References {
				add(r.Subject, r.Version)
			}
			ordered = append(ordered, s)
		}
	}
	for _, s := range all.Schemas {
		add(s.Subject, s.Version)
	}
	return ordered
}
