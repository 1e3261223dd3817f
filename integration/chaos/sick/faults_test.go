package sick

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// strike applies a fault until ctx ends, and returns when it has undone it.
type strike func(ctx context.Context, s *site)

// shown is what `chronik status` must say about a fault.
type shown int

const (
	showsVictim  shown = iota
	showsLink          // between the victim and farEnd
	showsNothing       // the fault does no harm
	showsAtMost        // the victim, or nothing while the fault has let up
)

// farEnd is the other end of a faulty link. It is the controller only if the victim is not and the fault says so.
const farEnd = 3

type fault struct {
	name   string
	strike strike
	shows  shown
	disk   bool // the victim needs an image
	// stalls means that Kafka clients of the victim wait for as long as the fault lasts.
	stalls bool
	// isolates means that the victim hears of no other node, so it stays ready. It must reject writes instead.
	isolates bool
	lossy    bool
}

const (
	drop   = "drop"
	reject = "meta l4proto tcp reject with tcp reset"
)

var faults = []fault{
	{name: "no fault", strike: firewall(func(*site) []string { return nil }, drop), shows: showsNothing},
	{name: "peer port, inbound dropped", strike: firewall(inbound, drop)},
	{name: "peer port, inbound rejected", strike: firewall(inbound, reject)},
	{name: "peer port, outbound dropped", strike: firewall(outbound, drop)},
	{name: "peer port, outbound rejected", strike: firewall(outbound, reject)},
	{name: "every packet from other nodes dropped", strike: firewall(fromOthers, drop), isolates: true},
	{name: "gossip, inbound dropped", strike: firewall(gossipIn, drop), shows: showsNothing},
	{name: "gossip, both ways dropped", strike: firewall(gossipBothWays, drop), shows: showsNothing},
	{name: "Kafka port dropped", strike: firewall(kafkaPort, drop), stalls: true},
	{name: "Kafka port rejected", strike: firewall(kafkaPort, reject), stalls: true},
	{name: "link to one node cut", strike: firewall(oneLink, drop), shows: showsLink},
	{name: "link to one node drops packets over 1,400 bytes", strike: firewall(oneLink, "meta length > 1400 drop"), shows: showsLink},
	{name: "20 % loss", strike: firewall(allLinks, "numgen random mod 5 == 0 drop"), shows: showsAtMost, lossy: true},
	{name: "packets over 1,400 bytes dropped", strike: firewall(allLinks, "meta length > 1400 drop")},
	{name: "flapping, 2 s down and 2 s up", strike: repeated(2*time.Second, 2*time.Second, firewall(allLinks, drop)), shows: showsAtMost},
	{name: "fsync hangs", strike: hangSyncs, disk: true},
	{name: "file system frozen", strike: freezeDirectory, disk: true},
	{name: "fsync takes up to 1 s", strike: slowly(hangSyncs), shows: showsNothing, disk: true},
	{name: "file system frozen 1 s at a time", strike: slowly(freezeDirectory), shows: showsNothing, disk: true},
	{name: "no file descriptors", strike: noDescriptors},
	{name: "runs 5 ms in every 500 ms", strike: repeated(495*time.Millisecond, 5*time.Millisecond, pauseVictim), shows: showsAtMost},
}

// firewall applies an action to the packets that any of the matches selects.
func firewall(matches func(*site) []string, action string) strike {
	return func(ctx context.Context, s *site) {
		commands := []string{"add table ip sick", "add chain ip sick in { type filter hook input priority 0; }"}
		for _, match := range matches(s) {
			commands = append(commands, "add rule ip sick in "+match+" "+action)
		}
		s.run("nft", strings.Join(commands, "; "))
		<-ctx.Done()
		s.run("nft", "delete table ip sick")
	}
}

// to matches the packets to a listen address.
func to(address string) string {
	host, port, _ := net.SplitHostPort(address) // the fleet has made it
	return fmt.Sprintf("ip daddr %s th dport %s", host, port)
}

func eachOther(s *site, match func(other *fleet.Node) string) (matches []string) {
	for _, other := range s.Others(victimID) {
		matches = append(matches, match(other))
	}
	return matches
}

func between(from, to *fleet.Node) string { return "ip saddr " + from.IP + " ip daddr " + to.IP }

func inbound(s *site) []string   { return []string{to(s.victim.Peer)} }
func kafkaPort(s *site) []string { return []string{to(s.victim.Kafka)} }
func gossipIn(s *site) []string  { return []string{to(s.victim.Gossip)} }

func outbound(s *site) []string {
	return eachOther(s, func(other *fleet.Node) string { return "ip saddr " + s.victim.IP + " " + to(other.Peer) })
}

func fromOthers(s *site) []string {
	return eachOther(s, func(other *fleet.Node) string { return between(other, s.victim) })
}

func gossipBothWays(s *site) []string {
	return append(gossipIn(s), eachOther(s, func(other *fleet.Node) string { return "ip saddr " + s.victim.IP + " " + to(other.Gossip) })...)
}

func oneLink(s *site) []string {
	return []string{between(s.victim, s.Node(farEnd)), between(s.Node(farEnd), s.victim)}
}

func allLinks(s *site) []string {
	return append(fromOthers(s), eachOther(s, func(other *fleet.Node) string { return between(s.victim, other) })...)
}

// repeated turns a fault on and off.
func repeated(on, off time.Duration, once strike) strike {
	return func(ctx context.Context, s *site) {
		for ctx.Err() == nil {
			bounded, cancel := context.WithTimeout(ctx, on)
			once(bounded, s)
			cancel()
			_ = deadline.Sleep(ctx, off) // the loop checks ctx
		}
	}
}

func slowly(once strike) strike { return repeated(time.Second, 20*time.Millisecond, once) }

func freeze(ctx context.Context, s *site, mount string) {
	if !slices.Contains(s.images, mount) { // fsfreeze takes any path, and freezes the file system that holds it
		s.t.Errorf("%q is not an image of this test", mount)
		return
	}
	s.run("fsfreeze", "--freeze", mount)
	<-ctx.Done()
	s.run("fsfreeze", "--unfreeze", mount)
}

// hangSyncs freezes the file system that holds the victim's image. Writes still reach the page cache.
func hangSyncs(ctx context.Context, s *site) { freeze(ctx, s, s.devices[victimID]) }

func freezeDirectory(ctx context.Context, s *site) { freeze(ctx, s, filepath.Dir(s.victim.DataDir)) }

func noDescriptors(ctx context.Context, s *site) {
	var limit unix.Rlimit
	pid := s.victim.Process().PID()
	testutil.Must(s.t, unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &limit))
	testutil.Must(s.t, unix.Prlimit(pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 3, Max: limit.Max}, nil))
	<-ctx.Done()
	testutil.Must(s.t, unix.Prlimit(pid, unix.RLIMIT_NOFILE, &limit, nil))
}

func pause(ctx context.Context, s *site, nodes ...*fleet.Node) {
	for _, n := range nodes {
		testutil.Must(s.t, n.Process().Signal(syscall.SIGSTOP))
	}
	<-ctx.Done()
	for _, n := range nodes {
		testutil.Must(s.t, n.Resume())
	}
}

func pauseVictim(ctx context.Context, s *site) { pause(ctx, s, s.victim) }
