package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/integration/fleet"
)

const (
	memoryBytes = 512 << 20
	descriptors = 1024
	diskSize    = "1G"

	quietTenant  = "quiet"
	greedyTenant = "greedy"
	userName     = "admin"
	password     = "the password of the benchmark"
)

// addresses are where clients reach the node.
type addresses struct{ kafka, http string }

// node is a broker under limits, with both tenants.
type node struct {
	addresses
	bin, dir, disk string
	mounted        bool
	spec           fleet.Spec
	limits         []string // of the greedy tenant
	process        *fleet.Process
}

func newNode(ctx context.Context, o options) (*node, error) {
	dir, err := os.MkdirTemp(o.dir, "chronik-tenants-")
	if err != nil {
		return nil, err
	}
	n := &node{bin: o.bin, limits: strings.Fields(o.limits), dir: dir, disk: filepath.Join(dir, "disk")}
	n.spec = fleet.Spec{
		Program: []string{"prlimit", fmt.Sprintf("--data=%d", memoryBytes), fmt.Sprintf("--nofile=%d", descriptors), o.bin},
		DataDir: filepath.Join(n.disk, "data"),
	}
	for _, step := range []func(context.Context) error{n.mount, n.start, n.createTenants} {
		if err := step(ctx); err != nil {
			return nil, errors.Join(err, n.close())
		}
	}
	return n, nil
}

func (n *node) mount(ctx context.Context) error {
	image := filepath.Join(n.dir, "disk.img")
	if err := command(ctx, "mkfs.ext4", "-q", "-m", "0", "-E", "lazy_itable_init=0,lazy_journal_init=0", image, diskSize); err != nil {
		return err
	}
	// Fill the image's holes. The first write to each would also wait for the file system that holds the image.
	if err := command(ctx, "dd", "if="+image, "of="+image, "bs=1M", "conv=notrunc,fsync"); err != nil {
		return err
	}
	err := command(ctx, "mount", "--mkdir", "-o", "loop", image, n.disk)
	n.mounted = err == nil
	if err != nil {
		return err
	}
	// Otherwise the image has a page cache of its own, and each sync writes out all of it, which no disk does.
	return command(ctx, "sh", "-c", `losetup --direct-io=on "$(findmnt -no SOURCE "$1")"`, "sh", n.disk)
}

func (n *node) start(ctx context.Context) (err error) {
	n.process, err = n.spec.Start(ctx, filepath.Join(n.dir, "node.log"))
	n.addresses = addresses{n.spec.Kafka, n.spec.HTTP}
	return err
}

func (n *node) createTenants(ctx context.Context) error {
	socket, file := filepath.Join(n.disk, "data", "admin.sock"), filepath.Join(n.dir, "password")
	err := os.WriteFile(file, []byte(password), 0o600)
	for _, tenant := range []string{quietTenant, greedyTenant} {
		err = errors.Join(err,
			command(ctx, n.bin, "tenant", "create", tenant, "-b", socket),
			command(ctx, n.bin, "user", "create", userName, "--super", "--tenant", tenant, "--new-password-file", file, "-b", socket))
	}
	if len(n.limits) > 0 {
		err = errors.Join(err, command(ctx, n.bin, slices.Concat([]string{"tenant", "limit", greedyTenant, "-b", socket}, n.limits)...))
	}
	return err
}

func (n *node) restart(ctx context.Context) error {
	if err := n.process.Kill(); err != nil {
		return err
	}
	return n.start(ctx)
}

func (n *node) close() (err error) {
	if n.process != nil {
		err = n.process.Kill()
	}
	if n.mounted {
		err = errors.Join(err, fleet.Unmount(n.disk))
	}
	return errors.Join(err, os.RemoveAll(n.dir))
}

func command(ctx context.Context, name string, args ...string) error {
	if out, err := exec.CommandContext(ctx, name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, out)
	}
	return nil
}
