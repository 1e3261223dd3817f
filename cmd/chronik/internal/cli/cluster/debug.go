package cluster

import (
	"archive/zip"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
)

type DebugCmd struct {
	Bundle debugBundleCmd `cmd:"" help:"Write one archive with the state, metrics, profiles and last log lines of all nodes. It has no records and no secrets."`
}

type debugBundleCmd struct {
	client.Flags
	client.HTTPOnly
	File string `arg:"" optional:"" help:"File to create. Default: chronik-TIME.zip."`
}

func (c *debugBundleCmd) Run(a *client.App) error {
	name := cmp.Or(c.File, time.Now().UTC().Format("chronik-20060102-150405.zip"))
	a.Note(name, "profiling the nodes for a few seconds")
	packed, err := c.Read(a.Ctx, c.Timeout, "/v1/debug/bundle")
	if err != nil {
		return err
	}
	files, err := zip.NewReader(bytes.NewReader(packed), int64(len(packed)))
	if err != nil {
		return fmt.Errorf("%s did not respond like a Chronik node: %w", c.HTTP, err)
	}
	out, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = out.Write(packed)
	err = errors.Join(err, out.Close())
	if err != nil {
		return errors.Join(err, os.Remove(name))
	}
	missing, _ := fs.ReadFile(files, "missing.txt") // missing if all brokers responded
	if a.JSON {
		return a.PrintJSON(map[string]string{"file": name, "missing": string(missing)})
	}
	a.Note("missing", strings.TrimSpace(string(missing)))
	_, err = fmt.Fprintf(a.Stdout, "Wrote %s. It names topics, groups, users and addresses: review it before you share it.\n", name)
	return err
}
