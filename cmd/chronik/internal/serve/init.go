package serve

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
)

// beInit reruns this command as a child process and exits as the child does. It is for PID 1 of a container, which no
// process in the container can kill, not even the watchdog.
func beInit(ctx context.Context) error {
	signals, ended := make(chan os.Signal, 4), make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	signal.Notify(ended, syscall.SIGCHLD)
	if ctx.Err() != nil { // a signal has already arrived
		return context.Cause(ctx)
	}
	node, err := os.StartProcess("/proc/self/exe", os.Args, &os.ProcAttr{
		Files: []*os.File{os.Stdin, os.Stdout, os.Stderr},
		Sys:   &syscall.SysProcAttr{Setpgid: true}, // otherwise the node gets Ctrl-C twice, and stops without waiting until that is safe
	})
	if err != nil {
		return fmt.Errorf("start the node below process 1: %w", err)
	}
	for {
		select {
		case s := <-signals:
			_ = node.Signal(s) // it may have ended
		case <-ended:
			if err := reap(node.Pid); err != nil {
				return err
			}
		}
	}
}

// reap waits for all children that have ended, orphans too. If the node is among them, it returns its exit.
func reap(node int) error {
	for {
		var status syscall.WaitStatus
		switch pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG, nil); {
		case errors.Is(err, syscall.EINTR):
		case err != nil || pid == 0:
			return err
		case pid == node && status.Signaled():
			return cmdline.Exit{Code: 128 + int(status.Signal())}
		case pid == node:
			return cmdline.Exit{Code: status.ExitStatus()}
		}
	}
}
