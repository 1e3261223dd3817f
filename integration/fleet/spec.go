package fleet

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"time"
)

// startTimeout allows for a JVM on a busy machine, and for the recovery of a large log.
const startTimeout = 2 * time.Minute

// Spec describes how to run one node: `chronik serve`, or another broker behind a script that takes the same flags.
type Spec struct {
	// Program is the binary, after any wrapper such as prlimit.
	Program []string
	DataDir string
	// An empty address means a free port on 127.0.0.1. Start fills it in, so that a restart gets the same one.
	Kafka, Peer, Gossip, HTTP string
	// Settings are broker configs, each "key=value". Flags come after them.
	Settings, Flags []string
	// Env is added to the environment of this process.
	Env []string
}

// Start runs the node with its log in a new file, and waits until it is ready. A node that does not get ready is
// killed, and its Process is returned with the error.
func (s *Spec) Start(ctx context.Context, logPath string) (p *Process, err error) {
	for _, address := range []*string{&s.Kafka, &s.Peer, &s.Gossip, &s.HTTP} {
		if *address == "" {
			*address, err = FreeAddress("127.0.0.1")
		}
		if err != nil {
			return nil, err
		}
	}
	p, err = Launch(s.command(), logPath)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	ready, err := p.AwaitReady(ctx)
	if err != nil {
		_ = p.Kill() // the first error is more useful
		return p, fmt.Errorf("%w\n%s", err, p.LogTail(20))
	}
	s.Kafka, s.HTTP = cmp.Or(ready["kafka"], s.Kafka), cmp.Or(ready["http"], s.HTTP)
	return p, nil
}

func (s *Spec) command() *exec.Cmd {
	args := slices.Concat(s.Program[1:], []string{
		"serve", "--data-dir", s.DataDir, "--kafka-listen", s.Kafka, "--http-listen", s.HTTP,
		"--peer-listen", s.Peer, "--gossip-listen", s.Gossip,
	})
	for _, setting := range s.Settings {
		args = append(args, "--set", setting)
	}
	cmd := exec.Command(s.Program[0], append(args, s.Flags...)...)
	cmd.Env = append(os.Environ(), s.Env...)
	return cmd
}
