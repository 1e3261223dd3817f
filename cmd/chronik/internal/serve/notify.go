package serve

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/alecthomas/kong"

	"github.com/chronik-stream/chronik/broker"
)

// notifySocket is the variable in which systemd tells a service of Type=notify where to report; see sd_notify(3).
const notifySocket = "NOTIFY_SOCKET"

// Defaults returns the defaults of Command's flags that depend on the environment. A node waits until stopping is safe, if the
// service manager's timeout can be extended.
func Defaults() kong.Vars {
	if os.Getenv(notifySocket) != "" {
		return kong.Vars{"stop_wait": "2m"}
	}
	return kong.Vars{"stop_wait": "0"}
}

// notifying is broker.Run, with reports to the service manager if there is one.
func (c *Command) notifying(ctx context.Context, o broker.Options, ready func(*broker.Broker)) error {
	socket := os.Getenv(notifySocket)
	if socket == "" {
		return broker.Run(ctx, o, ready)
	}
	if c.BootstrapExpect > 1 && !broker.InCluster(c.DataDir) {
		// Initial voters serve only after they have found each other, so a tool that starts them one at a time would
		// wait forever for the first.
		notify(o.Logger, socket, "READY=1\nSTATUS=looking for the other nodes")
	} else {
		notify(o.Logger, socket, "STATUS=opening the data, and waiting for a majority of the cluster")
	}
	told := make(chan struct{})
	forget := context.AfterFunc(ctx, func() {
		defer close(told)
		// Extend the timeout only once, so that a node that hangs during shutdown is still killed.
		notify(o.Logger, socket, fmt.Sprint("STOPPING=1\nSTATUS=stopping\nEXTEND_TIMEOUT_USEC=", (c.StopWait+stopReserve).Microseconds()))
	})
	err := broker.Run(ctx, o, func(b *broker.Broker) {
		ready(b)
		notify(o.Logger, socket, fmt.Sprint("READY=1\nSTATUS=serving as node ", b.NodeID()))
	})
	if !forget() {
		<-told
	}
	return err
}

// notify sends one report. A failure is only logged, because the node can serve without the service manager.
func notify(logger *slog.Logger, socket, report string) {
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: socket})
	if err == nil {
		defer conn.Close()
		_ = conn.SetWriteDeadline(time.Now().Add(5 * time.Second)) // fails only on a closed connection
		_, err = conn.Write([]byte(report))
	}
	if err != nil {
		logger.Warn("the service manager cannot be reached at "+notifySocket, "report", report, "err", err)
	}
}
