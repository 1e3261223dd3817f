package records

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
)

// schemaExport is the file that export writes and import reads.
type schemaExport struct {
	Schemas []*confluent.Schema       `json:"schemas"`
	Configs map[string]map[string]any `json:"configs"`         // by subject; "" is the registry
	Modes   map[string]string         `json:"modes,omitempty"` // likewise; without READWRITE

	unread  []string        // settings that the source did not return
	leftOut map[string]bool // subjects of other contexts
	cut     []string        // why the source did not return all versions
}

// leavesOut reports whether a subject is outside the default context, and records it if so. Its ids would collide.
func (all *schemaExport) leavesOut(subject string) bool {
	if !strings.HasPrefix(subject, ":.") || strings.HasPrefix(subject, ":.:") {
		return false
	}
	if all.leftOut == nil {
		all.leftOut = map[string]bool{}
	}
	all.leftOut[subject] = true
	return true
}

// readSubject returns the versions of a subject as they were registered.
func readSubject(a *client.App, from *confluent.Client, subject string, deleted bool) (list []*confluent.Schema, _ error) {
	var all, live []int32
	if err := from.Get(a.Ctx, fmt.Sprint(versionsPath(subject), "?deleted=", deleted), &all); err != nil {
		return nil, err
	}
	if err := from.Get(a.Ctx, versionsPath(subject), &live); err != nil && !confluent.Is(err, confluent.SubjectNotFound) {
		return nil, err
	}
	for _, version := range all {
		s, err := from.Version(a.Ctx, confluent.Reference{Subject: subject, Version: version})
		if err != nil {
			return nil, err
		}
		s.Subject, s.Version, s.Deleted = subject, version, !slices.Contains(live, version)
		list = append(list, s)
	}
	return list, nil
}

// progressOf returns a function that reports, at intervals, how many of total things are done.
func progressOf(a *client.App, total int, things string) func(done int) {
	shown := time.Now()
	return func(done int) {
		if time.Since(shown) >= 5*client.ProgressEvery {
			shown = time.Now()
			a.Note("progress", fmt.Sprintf("%d of %d %s", done, total, things))
		}
	}
}

// readAtOnce returns the versions of all subjects, or nil if they must be read one by one. They may not fit into one response,
// and other registries cut that list without saying so.
func readAtOnce(a *client.App, from *confluent.Client) map[string][]*confluent.Schema {
	var list []*confluent.Schema
	if !from.BuiltIn || from.Get(a.Ctx, "/schemas?deleted=true&format="+confluent.Stored, &list) != nil {
		return nil
	}
	bySubject := map[string][]*confluent.Schema{}
	for _, s := range list {
		bySubject[s.Subject] = append(bySubject[s.Subject], s)
	}
	return bySubject
}

func readRegistry(a *client.App, from *confluent.Client) (*schemaExport, error) {
	all := &schemaExport{Schemas: []*confluent.Schema{}, Configs: map[string]map[string]any{}, Modes: map[string]string{}}
	var subjects []string
	if err := from.Get(a.Ctx, "/subjects?deleted=true", &subjects); err != nil {
		return nil, err
	}
	from.CaughtUp = true
	known := readAtOnce(a, from)
	listed, progress := len(subjects), progressOf(a, len(subjects), "subjects read")
	for i, subject := range append(slices.DeleteFunc(subjects, all.leavesOut), "") {
		progress(i)
		err := all.readSettings(a.Ctx, from, subject)
		versions := known[subject]
		if alias, _ := all.Configs[subject]["alias"].(string); alias != "" && subject != "" { // requests would get the other subject
			all.cut = append(all.cut, fmt.Sprintf("the versions of %s are hidden by its alias %s; remove that alias at the source", subject, alias))
		} else if err == nil && subject != "" && versions == nil {
			versions, err = readSubject(a, from, subject, true)
		}
		if err != nil {
			return nil, fmt.Errorf("read subject %q: %w", subject, err)
		}
		all.Schemas = append(all.Schemas, versions...)
	}
	if from.BuiltIn {
		return all, nil
	}
	all.readAliases(a, from)
	return all, all.checkComplete(a, from, listed)
}

// checkComplete looks for what the lists of a registry lack, because some registries truncate them without saying so:
// Apicurio at 1,000 subjects and 500 versions, and Confluent at 20,000 subjects.
func (all *schemaExport) checkComplete(a *client.App, from *confluent.Client, subjects int) error {
	if subjects > 0 && subjects%1000 == 0 {
		all.cut = append(all.cut, fmt.Sprintf("the source listed exactly %d subjects, and may have more; raise its limit for that list", subjects))
	}
	newest, lastID := map[string]int32{}, int32(0)
	for _, s := range all.Schemas {
		newest[s.Subject], lastID = max(newest[s.Subject], s.Version), max(lastID, s.ID)
	}
	for _, subject := range slices.Sorted(maps.Keys(newest)) {
		s, err := from.GetSchema(a.Ctx, versionsPath(subject)+"/latest")
		switch {
		case confluent.Rejection(err) == http.StatusNotFound: // all its versions are deleted
		case err != nil:
			return fmt.Errorf("read the latest version of subject %q: %w", subject, err)
		case s.Version > newest[subject]:
			all.cut = append(all.cut, fmt.Sprintf("the source listed versions of %s up to %d, but has version %d; "+
				"raise its limit for that list, or repeat the import if that version is new", subject, newest[subject], s.Version))
		}
	}
	// The import only warns here, because some registries keep the schemas of permanently deleted subjects.
	_, err := from.GetSchema(a.Ctx, fmt.Sprint("/schemas/ids/", lastID+1))
	if err == nil {
		a.Note("warning", fmt.Sprintf("the source has schema %d, but lists no subject for it; if it limits its lists, the import is incomplete", lastID+1))
	} else if confluent.Rejection(err) == 0 {
		a.Note("warning", fmt.Sprintf("failed to check whether the source has schemas that it does not list: %v", err))
	}
	return nil
}

// readSettings reads the config and the mode of a subject. Some registries have no modes.
func (all *schemaExport) readSettings(ctx context.Context, from *confluent.Client, subject string) error {
	var config map[string]any
	err := from.Get(ctx, "/config"+confluent.Segment(subject), &config)
	if err != nil && !confluent.Is(err, confluent.NoSubjectConfig, confluent.SubjectNotFound) {
		return err
	} else if level := config["compatibilityLevel"]; level != nil {
		config["compatibility"] = level
		delete(config, "compatibilityLevel")
	}
	if config != nil {
		all.Configs[subject] = config
	}
	var mode confluent.Mode
	err = from.Get(ctx, "/mode"+confluent.Segment(subject), &mode)
	if status := confluent.Rejection(err); status == http.StatusUnauthorized || status == http.StatusForbidden ||
		err != nil && status == 0 && !strings.Contains(err.Error(), http.StatusText(http.StatusNotFound)) {
		all.unread = append(all.unread, cmp.Or(subject, "the registry"))
	} else if err == nil && cmp.Or(mode.Mode, confluent.ReadWrite) != confluent.ReadWrite {
		all.Modes[subject] = mode.Mode
	}
	return nil
}

// readAliases finds the subjects that are only an alias, which the list of subjects lacks. A registry that rejects
// this request is too old to list them.
func (all *schemaExport) readAliases(a *client.App, from *confluent.Client) {
	var latest []struct {
		Subject string
		Aliases []string
	}
	if err := from.Get(a.Ctx, "/schemas?aliases=true&latestOnly=true", &latest); err != nil && confluent.Rejection(err) == 0 {
		a.Note("warning", fmt.Sprintf("failed to list the source's aliases, which are not imported: %v", err))
	}
	for _, s := range latest {
		for _, alias := range s.Aliases {
			if all.Configs[alias] == nil {
				all.Configs[alias] = map[string]any{"alias": s.Subject}
			}
		}
	}
}

// dropSettings removes the settings that an import does not copy, and describes them.
func (all *schemaExport) dropSettings() (dropped []string) {
	for _, subject := range slices.Sorted(maps.Keys(all.Configs)) {
		config := all.Configs[subject]
		for _, name := range slices.Sorted(maps.Keys(config)) {
			value := config[name]
			if value != nil && slices.Contains([]string{"compatibility", "compatibilityLevel", "normalize"}, name) {
				continue
			}
			delete(config, name)
			if value != nil && value != "" && value != false {
				text, _ := json.Marshal(value) // it was read from JSON
				dropped = append(dropped, fmt.Sprintf("%s of %s is not supported, and is not imported: %.200s",
					name, cmp.Or(subject, "the registry"), text))
			}
		}
	}
	for _, subject := range slices.Sorted(maps.Keys(all.Modes)) {
		dropped = append(dropped, fmt.Sprintf("the mode %s of %s is not imported; `chronik schema config` sets it with --mode",
			all.Modes[subject], cmp.Or(subject, "the registry")))
	}
	if len(all.unread) > 0 {
		dropped = append(dropped, fmt.Sprintf("modes are not imported, and the source did not return those of %.1000s",
			strings.Join(all.unread, ", ")))
	}
	return dropped
}

type schemaExportCmd struct{ registryFlags }

func (c *schemaExportCmd) Run(a *client.App) error {
	all, err := readRegistry(a, c.Registry())
	if err != nil {
		return err
	}
	return a.PrintJSON(all)
}

type schemaImportCmd struct {
	registryFlags
	Source   string `arg:"" help:"URL of a registry, which may have USER:PASSWORD@, or a file from 'chronik schema export', or - for standard input."`
	SourceCA string `name:"source-ca" help:"CA bundle (PEM) that verifies that registry. Default: the system's CAs." placeholder:"FILE" env:"-"`
}

func (c *schemaImportCmd) ReadsStdin() bool { return c.Source == "-" }

func (c *schemaImportCmd) read(a *client.App) (all *schemaExport, _ error) {
	if client.IsURL(c.Source) {
		from, err := c.OtherRegistry(c.Source, c.SourceCA)
		if err != nil {
			return nil, err
		}
		all, err = readRegistry(a, from)
		if err != nil && !strings.Contains(c.Source, "/registry") &&
			(confluent.Is(err, confluent.NoRoute) || strings.Contains(err.Error(), "like a schema registry")) {
			err = fmt.Errorf("%w\nOn the HTTP port of a Chronik node, the URL ends with /registry", err)
		}
		return all, err
	}
	text, err := readFile(a, c.Source)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errors.New("the source is neither a file nor a URL that begins with http:// or https://")
	}
	if err == nil && (json.Unmarshal(text, &all) != nil || all == nil ||
		all.Schemas == nil || slices.Contains(all.Schemas, nil)) {
		err = fmt.Errorf("%s is not the output of `chronik schema export`", c.Source)
	}
	return all, err
}

func (c *schemaImportCmd) Run(a *client.App) error {
	all, err := c.read(a)
	if err != nil {
		return err
	}
	if len(all.Schemas) == 0 {
		a.Note("warning", "the source shows no schemas; a registry with ACLs lists only the subjects that its user may describe")
	}
	all.Schemas = slices.DeleteFunc(all.Schemas, func(s *confluent.Schema) bool { return all.leavesOut(s.Subject) })
	maps.DeleteFunc(all.Configs, func(subject string, _ map[string]any) bool { return all.leavesOut(subject) })
	leftOut := slices.Sorted(maps.Keys(all.leftOut))
	if len(leftOut) > 0 {
		a.Note("warning", fmt.Sprintf("contexts are not supported; left out %s: %.1000s",
			client.Counted(len(leftOut), "subject"), strings.Join(leftOut, ", ")))
	}
	dropped := all.dropSettings()
	for _, setting := range dropped {
		a.Note("warning", setting)
	}
	run := schemaImport{app: a, to: c.Registry(), failed: map[confluent.Reference]bool{}, failures: all.cut}
	err = inImportMode(a, run.to, func() error { return run.copy(a.Ctx, all) })
	if err == nil && len(run.failures) > 0 {
		err = fmt.Errorf("imported and verified %d of %s, with %s:\n  %s", len(all.Schemas)-len(run.failed),
			client.Counted(len(all.Schemas), "version"), client.Counted(len(run.failures), "failure"),
			strings.Join(run.failures, "\n  "))
	}
	if err != nil {
		return err
	} else if a.JSON {
		return a.PrintJSON(struct {
			Versions int      `json:"versions"`
			LeftOut  []string `json:"left_out,omitempty"`
			Dropped  []string `json:"dropped,omitempty"`
		}{len(all.Schemas), leftOut, dropped})
	}
	_, err = fmt.Fprintf(a.Stdout, "Imported and verified %s.\n", client.Counted(len(all.Schemas), "version"))
	return err
}

// inImportMode restores the mode even if work fails or is interrupted. The registry rejects an id that has other
// content, so existing subjects are no reason to stop.
func inImportMode(a *client.App, to *confluent.Client, work func() error) error {
	const readWrite = "`chronik schema config --mode readwrite`"
	ctx := a.Ctx
	var old confluent.Mode
	if err := to.Get(ctx, "/mode", &old); err != nil {
		return err
	}
	switch old.Mode {
	case confluent.ReadOnly, confluent.ReadOnlyOverride:
		return fmt.Errorf("the registry is in %s mode; run %s first", old.Mode, readWrite)
	case confluent.Import:
		defer a.Note("warning", "the registry was in IMPORT mode before, perhaps from an import that was killed, "+
			"and accepts no new schemas until you run "+readWrite)
	}
	if err := to.Call(ctx, http.MethodPut, "/mode?force=true", confluent.Mode{Mode: confluent.Import}, nil); err != nil {
		return err
	}
	to.CaughtUp = true
	err := work()
	to.CaughtUp = false
	if failed := to.Call(context.WithoutCancel(ctx), http.MethodPut, "/mode?force=true", old, nil); failed != nil {
		return errors.Join(err, fmt.Errorf("the registry is still in IMPORT mode: %w\nRun %s", failed, readWrite))
	}
	return err
}

// schemaImport is one run of an import. It goes on after a step that the registry rejects, and stops in an outage.
type schemaImport struct {
	app      *client.App
	to       *confluent.Client
	failed   map[confluent.Reference]bool // versions that were not imported
	failures []string
}

// versionKey identifies a version, whether or not its subject names the default context.
func versionKey(subject string, version int32) confluent.Reference {
	return confluent.Reference{Subject: strings.TrimPrefix(subject, ":.:"), Version: version}
}

// errNotCopied marks a failure of one version that the registry does not report itself.
var errNotCopied = errors.New("not copied")

// note records the failure of a step, and returns an error if the import must stop.
func (run *schemaImport) note(step string, err error) error {
	if confluent.Rejection(err) != 0 || errors.Is(err, errNotCopied) {
		run.failures = append(run.failures, step+": "+err.Error())
	} else if err != nil {
		return fmt.Errorf("%s: %w\nThe import is incomplete; the command can be repeated", step, err)
	}
	return nil
}

func (run *schemaImport) version(ctx context.Context, s *confluent.Schema) error {
	for _, r := range s.References { // the registry may have another schema as that version
		if r.Version < 1 {
			return fmt.Errorf("%w: it references the latest version of %s without its number, which may be another one here", errNotCopied, r.Subject)
		} else if run.failed[versionKey(r.Subject, r.Version)] {
			return fmt.Errorf("%w: it references version %d of %s, which failed", errNotCopied, r.Version, r.Subject)
		}
	}
	var got confluent.Schema
	err := run.to.Call(ctx, http.MethodPost, versionsPath(s.Subject), s, &got)
	switch {
	case confluent.Is(err, confluent.NotPermitted) && strings.HasPrefix(err.Error(), "Overwrite"):
		return fmt.Errorf("%w; %s", err, run.conflict(ctx, s))
	case err != nil:
	case got.Deleted && !s.Deleted:
		return fmt.Errorf("%w: it is soft-deleted here; delete it with --permanent, and import again", errNotCopied)
	case got.ID != s.ID || got.GUID != "" && got.GUID != cmp.Or(s.GUID, got.GUID):
		return fmt.Errorf("%w: it has id %d and GUID %s here, instead of %d and %s",
			errNotCopied, got.ID, got.GUID, s.ID, s.GUID)
	}
	return err
}

// conflict describes what prevents a version from being imported.
func (run *schemaImport) conflict(ctx context.Context, s *confluent.Schema) string {
	const remedy = "; `chronik schema delete`, and then the same with --permanent, removes it, but records that were written " +
		"with it can then no longer be decoded correctly, so first copy or delete their topics"
	if own, err := run.to.Version(ctx, versionKey(s.Subject, s.Version)); err == nil {
		return fmt.Sprintf("that version exists here, with id %d%s", own.ID, remedy)
	}
	var subjects []string
	if run.to.Get(ctx, fmt.Sprintf("/schemas/ids/%d/subjects?deleted=true", s.ID), &subjects) == nil {
		return fmt.Sprintf("id %d is a schema of %.300s here%s", s.ID, strings.Join(subjects, ", "), remedy)
	}
	return fmt.Sprintf("its id is %d", s.ID)
}

// configure warns before it replaces a compatibility level.
func (run *schemaImport) configure(ctx context.Context, subject string, config map[string]any) error {
	level, _ := config["compatibility"].(string)
	var old confluent.Config
	path := "/config" + confluent.Segment(subject)
	if run.to.Get(ctx, path, &old) == nil && cmp.Or(level, old.Level) != old.Level {
		run.app.Note("warning", fmt.Sprintf("the compatibility level of %s changes from %s to %s",
			cmp.Or(subject, "the registry"), old.Level, level))
	}
	return run.to.Call(ctx, http.MethodPut, path, config, nil)
}

func (run *schemaImport) copy(ctx context.Context, all *schemaExport) error {
	ordered := all.referencesFirst()
	progress := progressOf(run.app, len(ordered), "versions")
	for i, s := range ordered {
		progress(i)
		if err := run.version(ctx, s); err != nil {
			run.failed[versionKey(s.Subject, s.Version)] = true
			if err := run.note(fmt.Sprintf("import version %d of %s", s.Version, s.Subject), err); err != nil {
				return err
			}
		}
	}
	for _, s := range slices.Backward(ordered) {
		if !s.Deleted || run.failed[versionKey(s.Subject, s.Version)] {
			continue
		}
		err := run.to.Call(ctx, http.MethodDelete, fmt.Sprint(versionsPath(s.Subject), "/", s.Version), nil, nil)
		if confluent.Is(err, confluent.VersionSoftDeleted) {
			continue
		}
		if err := run.note(fmt.Sprintf("soft-delete version %d of %s", s.Version, s.Subject), err); err != nil {
			return err
		}
	}
	for subject, config := range all.Configs {
		if len(config) == 0 {
			continue
		}
		err := run.configure(ctx, subject, config)
		if err := run.note(fmt.Sprintf("set the compatibility of subject %q", subject), err); err != nil {
			return err
		}
	}
	return nil
}

func (all *schemaExport) referencesFirst() (ordered []*confluent.Schema) {
	waiting := map[confluent.Reference]*confluent.Schema{}
	for _, s := range all.Schemas {
		waiting[versionKey(s.Subject, s.Version)] = s
	}
	var add func(subject string, version int32)
	add = func(subject string, version int32) {
		key := versionKey(subject, version)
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
