package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
)

// runIdle runs a command in a new cgroup that only gets the CPU time that nothing else wants. The policy SCHED_IDLE is
// not enough: it ranks a process within its cgroup or autogroup, so the kernel's I/O threads, which are outside of it,
// would still wait for the process, and every sync with them.
func runIdle(ctx context.Context, stderr io.Writer, command ...string) (err error) {
	root := "/sys/fs/cgroup/cpu"
	if _, err := os.Stat(root); err != nil { // cgroup v2 has one tree for all controllers
		root = filepath.Dir(root)
	}
	group, err := os.MkdirTemp(root, "chronik-tenants-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.Remove(group)) }()
	if err := os.WriteFile(filepath.Join(group, "cpu.idle"), []byte("1"), 0); err != nil {
		return fmt.Errorf("the benchmark needs Linux 5.15 or newer, with the cpu controller enabled: %w", err)
	}
	const enter = `echo $$ >"$0/cgroup.procs" && exec "$@"`
	cmd := exec.CommandContext(ctx, "sh", append([]string{"-c", enter, group}, command...)...)
	cmd.Stderr = stderr
	return cmd.Run()
}
