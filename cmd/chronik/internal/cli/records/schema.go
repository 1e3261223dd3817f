package records

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/textfile"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
	"github.com/chronik-stream/chronik/wire/serde"
)

type SchemaCmd struct {
	List     schemaListCmd     `cmd:"" aliases:"ls" help:"List subjects, or the versions of one."`
	Get      schemaGetCmd      `cmd:"" help:"Print a version of a subject, or the schema with an id."`
	Register schemaRegisterCmd `cmd:"" aliases:"create" help:"Add a schema to a subject as its next version."`
	Check    schemaCheckCmd    `cmd:"" help:"Exit with 0 if a schema is compatible with a subject."`
	Config   schemaConfigCmd   `cmd:"" help:"Show or set the compatibility level and the mode."`
	Delete   schemaDeleteCmd   `cmd:"" aliases:"rm" help:"Delete a subject or one of its versions."`
	Export   schemaExportCmd   `cmd:"" help:"Print all schemas and compatibility levels as JSON."`
	Import   schemaImportCmd   `cmd:"" help:"Copy another registry, or an export, with its ids and versions."`
}

// registryFlags are those of the commands under schema.
type registryFlags struct {
	client.Flags
	client.HTTPOnly
}

func versionsPath(subject string) string {
	return "/subjects" + confluent.Segment(subject) + "/versions"
}

type schemaListCmd struct {
	registryFlags
	Subject string `arg:"" optional:"" help:"Subject whose versions to list. Default: the latest version of each subject."`
	Deleted bool   `help:"Include soft-deleted versions." env:"-"`
}

func (c *schemaListCmd) Run(a *client.App) (err error) {
	var list []*confluent.Schema
	if c.Subject != "" {
		list, err = readSubject(a, c.Registry(), c.Subject, c.Deleted)
	} else {
		err = c.Registry().Get(a.Ctx, fmt.Sprint("/schemas?latestOnly=true&deleted=", c.Deleted), &list)
	}
	switch {
	case err != nil:
		return err
	case a.JSON:
		return a.PrintJSON(list)
	case len(list) == 0:
		_, err := fmt.Fprintln(a.Stderr, "No subjects. Add one with `chronik schema register`.")
		return err
	}
	t := client.NewTable("SUBJECT", "VERSION", "ID", "TYPE", "STATE")
	for _, s := range list {
		t.Add(s.Subject, s.Version, s.ID, s.Language(), map[bool]string{false: "active", true: "deleted"}[s.Deleted])
	}
	return a.PrintTable(t)
}

type schemaGetCmd struct {
	registryFlags
	Subject string `arg:"" optional:"" help:"Subject, such as orders-value."`
	Version string `arg:"" optional:"" default:"latest" help:"Number of a version. Default: the latest."`
	ID      int32  `name:"id" help:"Id of a schema, instead of a subject." env:"-"`
}

func (c *schemaGetCmd) Run(a *client.App) error {
	path := versionsPath(c.Subject) + confluent.Segment(c.Version) + fmt.Sprint("?deleted=", c.Version != "latest")
	if (c.Subject == "") == (c.ID == 0) {
		return cmdline.WrongUse("name either a subject or an --id")
	} else if c.ID != 0 {
		path = fmt.Sprint("/schemas/ids/", c.ID)
	}
	var s confluent.Schema
	if err := c.Registry().Get(a.Ctx, path, &s); err != nil {
		return err
	} else if a.JSON {
		return a.PrintJSON(s)
	}
	var indented bytes.Buffer
	if json.Indent(&indented, []byte(s.Text), "", "  ") == nil {
		s.Text = indented.String()
	}
	_, err := fmt.Fprintln(a.Stdout, strings.TrimRight(s.Text, "\n"))
	return err
}

// schemaFile is a schema that is sent for a subject.
type schemaFile struct {
	registryFlags
	Subject   string   `arg:"" help:"Subject. Serializers use TOPIC-value and TOPIC-key."`
	File      string   `arg:"" help:"File with the schema, or - for standard input."`
	Type      string   `enum:",avro,protobuf,json" default:"" help:"avro, protobuf or json. Default: protobuf for a .proto file, json for one with $$schema or properties, else avro." env:"-"`
	Reference []string `sep:"none" help:"Version that a name in the schema refers to; repeatable. Default version: the latest." placeholder:"NAME=SUBJECT[@VERSION]" env:"-"`
	Normalize bool     `help:"Ignore the order of properties, imports and Protobuf fields when comparing." env:"-"`
}

func (c *schemaFile) ReadsStdin() bool { return c.File == "-" }

// readFile returns a file, or standard input for "-".
func readFile(a *client.App, name string) ([]byte, error) {
	if name == "-" {
		return io.ReadAll(textfile.NewReader(a.Input()))
	}
	return textfile.Read(name)
}

// splitVersion reads SUBJECT[@VERSION]. The latest version is -1.
func splitVersion(text string) (subject string, version int32) {
	at := strings.LastIndexByte(text, '@')
	if n, err := strconv.ParseInt(text[at+1:], 10, 32); at > 0 && err == nil {
		return text[:at], int32(n)
	}
	return strings.TrimSuffix(text, "@latest"), -1
}

var errEmptySubject = cmdline.WrongUse("the subject is empty")

// send posts the schema to a path that ends with ? or &.
func (c *schemaFile) send(a *client.App, path string, result any) error {
	if c.Subject == "" {
		return errEmptySubject
	}
	text, err := readFile(a, c.File)
	if err != nil {
		return err
	} else if len(bytes.TrimSpace(text)) == 0 {
		return errors.New("the schema file is empty")
	}
	s := confluent.Schema{Text: string(text), Type: cmp.Or(strings.ToUpper(c.Type), guessSchemaType(c.File, text))}
	for _, given := range c.Reference {
		name, target, ok := strings.Cut(given, "=")
		if !ok {
			return cmdline.WrongUse("--reference %q is not NAME=SUBJECT[@VERSION]", given)
		}
		subject, version := splitVersion(target)
		s.References = append(s.References, confluent.Reference{Name: name, Subject: subject, Version: version})
	}
	err = c.Registry().Call(a.Ctx, http.MethodPost, fmt.Sprint(path, "normalize=", c.Normalize), s, result)
	switch {
	case !confluent.Is(err, confluent.InvalidSchema):
	case strings.Contains(err.Error(), "under references"):
		return fmt.Errorf("%w\nRegister that schema first, and name it with --reference NAME=SUBJECT", err)
	case c.Type == "":
		return fmt.Errorf("%w\nIt was read as %s; --type chooses another", err, strings.ToLower(s.Type))
	}
	return err
}

func guessSchemaType(file string, text []byte) string {
	var members map[string]json.RawMessage
	isJSON := json.Unmarshal(text, &members) == nil
	switch ext := filepath.Ext(file); {
	case ext == ".avsc":
	case ext == ".proto" || !isJSON && bytes.Contains(text, []byte("message ")) && bytes.Contains(text, []byte(";")):
		return serde.Protobuf
	case members["$schema"] != nil || members["properties"] != nil || string(members["type"]) == `"object"`:
		return serde.JSON
	}
	return serde.Avro
}

type schemaRegisterCmd struct{ schemaFile }

func (c *schemaRegisterCmd) Run(a *client.App) error {
	var s confluent.Schema
	if err := c.send(a, versionsPath(c.Subject)+"?", &s); err != nil {
		return err
	} else if a.JSON {
		return a.PrintJSON(map[string]any{"subject": c.Subject, "version": s.Version, "id": s.ID})
	}
	version := ""
	if s.Version > 0 { // a node without GUIDs responds with the id alone
		version = fmt.Sprintf("version %d of ", s.Version)
	}
	_, err := fmt.Fprintf(a.Stdout, "The schema is %s%s, with id %d.\n", version, c.Subject, s.ID)
	return err
}

type schemaCheckCmd struct{ schemaFile }

func (c *schemaCheckCmd) Run(a *client.App) error {
	var verdict confluent.Verdict
	err := c.send(a, "/compatibility"+versionsPath(c.Subject)+"?verbose=true&", &verdict)
	switch {
	case err != nil:
	case a.JSON:
		err = a.PrintJSON(verdict)
	case verdict.Compatible:
		_, err = fmt.Fprintf(a.Stdout, "The schema is compatible with %s.\n", c.Subject)
	}
	if err == nil && confluent.Is(c.Registry().Get(a.Ctx, versionsPath(c.Subject), nil), confluent.SubjectNotFound) {
		a.Note("warning", fmt.Sprintf("subject %s has no versions, so any valid schema is compatible", c.Subject))
	}
	if err == nil && !verdict.Compatible {
		return fmt.Errorf("the schema is incompatible with %s:\n%s", c.Subject, strings.Join(verdict.Messages, "\n"))
	}
	return err
}

type schemaConfigCmd struct {
	registryFlags
	Subject       string `arg:"" optional:"" help:"Subject. Default: the settings of the whole registry."`
	Compatibility string `help:"backward, forward or full, each also with _transitive, or none." placeholder:"LEVEL" env:"-"`
	Mode          string `help:"readwrite, readonly, readonly_override or import." env:"-"`
}

func (c *schemaConfigCmd) Run(a *client.App) (err error) {
	registry, subject := c.Registry(), confluent.Segment(c.Subject)
	config, mode := confluent.Config{Compatibility: c.Compatibility}, confluent.Mode{Mode: c.Mode}
	if c.Compatibility != "" {
		err = registry.Call(a.Ctx, http.MethodPut, "/config"+subject, config, nil)
	}
	if c.Mode != "" && err == nil {
		err = registry.Call(a.Ctx, http.MethodPut, "/mode"+subject, mode, nil)
		if confluent.Is(err, confluent.NotPermitted) && strings.Contains(err.Error(), "force=true") {
			return errors.New("IMPORT mode is for subjects without versions; `chronik schema import` sets it by itself")
		}
		if err != nil && c.Compatibility != "" {
			return fmt.Errorf("the compatibility was changed, but the mode was not: %w", err)
		}
	}
	if err == nil {
		err = cmp.Or(registry.Get(a.Ctx, "/config"+subject+"?defaultToGlobal=true", &config),
			registry.Get(a.Ctx, "/mode"+subject+"?defaultToGlobal=true", &mode))
	}
	if err == nil && c.Subject != "" && confluent.Is(registry.Get(a.Ctx, versionsPath(c.Subject), nil), confluent.SubjectNotFound) {
		a.Note("warning", fmt.Sprintf("subject %s has no versions yet; `chronik schema list` shows the subjects that have", c.Subject))
	}
	if err != nil {
		return err
	} else if a.JSON {
		return a.PrintJSON(map[string]string{"compatibility": config.Level, "mode": mode.Mode})
	}
	_, err = fmt.Fprintf(a.Stdout, "Compatibility: %s\nMode:          %s\n", config.Level, mode.Mode)
	return err
}

type schemaDeleteCmd struct {
	registryFlags
	client.ConfirmFlags
	Subject   string `arg:"" help:"Subject to delete."`
	Version   string `arg:"" optional:"" help:"Number of a version, or latest. Default: all versions."`
	Permanent bool   `help:"Remove versions that are soft-deleted. Records that need them can no longer be decoded." env:"-"`
}

func (c *schemaDeleteCmd) what() string {
	if c.Version != "" {
		return fmt.Sprintf("version %s of subject %s", c.Version, c.Subject)
	}
	return "subject " + c.Subject
}

func (c *schemaDeleteCmd) Question() string {
	if c.Permanent {
		return "Permanently delete " + c.what()
	}
	return "Delete " + c.what()
}

func (c *schemaDeleteCmd) Run(a *client.App) error {
	if c.Subject == "" {
		return errEmptySubject
	}
	path := "/subjects" + confluent.Segment(c.Subject)
	if c.Version != "" {
		path += "/versions" + confluent.Segment(c.Version)
	}
	var deleted any
	err := c.Registry().Call(a.Ctx, http.MethodDelete, fmt.Sprint(path, "?permanent=", c.Permanent), nil, &deleted)
	switch {
	case confluent.Is(err, confluent.SubjectSoftDeleted, confluent.VersionSoftDeleted):
		return errors.New(c.what() + " is soft-deleted already; --permanent removes it")
	case confluent.Is(err, confluent.SubjectNotSoftDeleted, confluent.VersionNotSoftDeleted):
		return errors.New(c.what() + " must first be deleted without --permanent")
	case err != nil:
	case a.JSON:
		err = a.PrintJSON(map[string]any{"subject": c.Subject, "deleted": deleted, "permanent": c.Permanent})
	case c.Permanent:
		_, err = fmt.Fprintf(a.Stdout, "Permanently deleted %s.\n", c.what())
	default:
		_, err = fmt.Fprintf(a.Stdout, "Deleted %s. Existing records can still be decoded.\n", c.what())
	}
	return err
}
