package fleet

import (
	"fmt"
	"net"
	"testing"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// poolIP is used by no node, so these tests can use up its ports.
const poolIP = "127.0.1.1"

func smallPool(t *testing.T, blocks int) *portPool {
	p := &portPool{first: firstPort, blocks: blocks}
	t.Cleanup(func() {
		for _, lock := range p.locks {
			testutil.Must(t, lock.Close())
		}
	})
	return p
}

// Two pools share only the kernel, as two test processes do. No port is opened, as if every node were down.
func TestPoolsNeverShareAPort(t *testing.T) {
	given := map[int]bool{}
	for pools := []*portPool{smallPool(t, 2), smallPool(t, 2)}; len(pools) > 0; pools = pools[1:] {
		port, err := pools[0].take(poolIP, 1)
		if err != nil {
			continue
		}
		if given[port] {
			t.Fatalf("port %d was given out twice", port)
		}
		given[port] = true
		pools = append(pools, pools[0])
	}
	if len(given) <= blockSize {
		t.Errorf("%d ports were given out, want both blocks", len(given))
	}
}

func TestConsecutivePortsSkipOpenOnes(t *testing.T) {
	p := smallPool(t, 1)
	first, err := p.take(poolIP, 1)
	testutil.Must(t, err)
	tcp, err := net.Listen("tcp", fmt.Sprintf("%s:%d", poolIP, first+2))
	testutil.Must(t, err)
	defer tcp.Close()
	udp, err := net.ListenPacket("udp", fmt.Sprintf("%s:%d", poolIP, first+5))
	testutil.Must(t, err)
	defer udp.Close()
	if got, err := p.take(poolIP, 3); err != nil || got != first+6 {
		t.Errorf("three ports from %d (%v), want from %d", got, err, first+6)
	}
	if got, err := p.take(poolIP, blockSize); err == nil {
		t.Errorf("a whole block from %d, but part of the only block is given out", got)
	}
}
