// Package client has what the commands share. App is a command's input and output. Flags selects a cluster from the command line,
// the environment and the profiles, authenticates, and connects to the Kafka or the HTTP port.
//
// A command embeds Flags, whose Prepare runs before the command does. It also embeds HTTPOnly or BothPorts if it uses the HTTP
// port, and implements Destructive if it must ask for confirmation.
package client

import (
	"bufio"
	"context"
	"io"
	"time"

	"github.com/alecthomas/kong"
)

// App holds a command's context, input and output.
type App struct {
	Ctx    context.Context // ends on SIGINT and SIGTERM; its cause is an interruption then
	Stdin  io.Reader
	Stdout io.Writer
	Stderr io.Writer
	JSON   bool
	Model  *kong.Application

	lines     *bufio.Reader   // of stdin, once a prompt has read from it; see Input
	ReadsData bool            // stdin holds records or a file to import
	Given     map[string]bool // the flags on the command line
	Terminal  io.Writer       // stdout without escaping if it is a terminal, else nil
	Attended  bool            // stderr is a terminal

	Cause LastCause
}

// InterruptGrace is how long an interrupted command may take to print its progress.
const InterruptGrace = time.Second
