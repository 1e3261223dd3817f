package fleet

import (
	"net"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

func TestProxyWaitsForItsPort(t *testing.T) {
	l := newLinks()
	t.Cleanup(func() { testutil.Must(t, l.Close()) })
	_, err := l.add(1, "127.0.0.1", "")
	testutil.Must(t, err)
	testutil.Must(t, l.up(1))
	inherited, err := l.doors[1].listener.(*net.TCPListener).File() // the copy that a forked process has
	testutil.Must(t, err)
	l.down(1)
	time.AfterFunc(100*time.Millisecond, func() { _ = inherited.Close() })
	testutil.Must(t, l.up(1))
}
