package broker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// advertiseCheck is how often Options.AdvertiseFile is read. Polling also notices a replaced symbolic link, which is
// how Kubernetes updates a mounted file.
const advertiseCheck = time.Second

// advertiseFile is what the node has read from Options.AdvertiseFile.
type advertiseFile struct {
	addresses sync.Map // the last valid raftmeta.Endpoint of each listener, by its name
	failure   string   // the last error that was logged; only readAdvertiseFile uses it
}

// endpoints returns the addresses of the additional listeners that have one.
func (b *Broker) endpoints() (all []raftmeta.Endpoint) {
	for _, p := range b.ports[1:] {
		if read, ok := b.advertise.addresses.Load(p.name); ok {
			all = append(all, read.(raftmeta.Endpoint))
		} else if p.host != "" {
			all = append(all, raftmeta.Endpoint{Listener: p.name, Host: p.host, Port: p.port})
		}
	}
	return all
}

// watchAdvertiseFile registers the addresses in the file whenever they change, until ctx ends.
func (b *Broker) watchAdvertiseFile(ctx context.Context) {
	tick := time.NewTicker(advertiseCheck)
	defer tick.Stop()
	for failed := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		b.readAdvertiseFile()
		err := b.setEndpoints(ctx)
		if err != nil && !failed && ctx.Err() == nil {
			b.logger.Warn("failed to register the addresses of --advertise-file; will retry", "err", err)
		}
		failed = err != nil
	}
}

// readAdvertiseFile applies a valid file. A listener without a line keeps its address, so that a file that is briefly
// empty or missing does not hide the broker from its clients.
func (b *Broker) readAdvertiseFile() {
	path := b.options.AdvertiseFile
	if path == "" {
		return
	}
	var found []raftmeta.Endpoint
	text, err := os.ReadFile(path)
	if err == nil {
		found, err = parseAdvertiseFile(string(text), b.ports[1:])
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		if b.advertise.failure != err.Error() {
			b.logger.Warn("ignoring --advertise-file; the listeners keep their addresses", "file", path, "err", err)
		}
		b.advertise.failure = err.Error()
		return
	}
	b.advertise.failure = ""
	for _, e := range found {
		if before, _ := b.advertise.addresses.Swap(e.Listener, e); before != e {
			b.logger.Info("read an address from --advertise-file", "listener", e.Listener, "advertised", addressOf(e))
		}
	}
}

var advertisedHost = regexp.MustCompile(`^[\w.:-]{1,253}$`)

// parseAdvertiseFile reads lines of the form NAME=HOST:PORT. It skips those for other listeners than ports.
func parseAdvertiseFile(text string, ports []*clientPort) (found []raftmeta.Endpoint, err error) {
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		name, address, _ := strings.Cut(line, "=")
		host, number, splitErr := net.SplitHostPort(address)
		port, portErr := strconv.ParseUint(number, 10, 16)
		at := slices.IndexFunc(ports, func(p *clientPort) bool { return p.name == name })
		switch {
		case !listenerName.MatchString(name) || splitErr != nil || portErr != nil || !advertisedHost.MatchString(host):
			return nil, fmt.Errorf("line %d: want NAME=HOST:PORT, such as PUBLIC=203.0.113.7:31094", i+1)
		case port == 0 || net.ParseIP(host).IsUnspecified():
			return nil, fmt.Errorf("line %d: clients cannot connect to %s", i+1, address)
		case slices.ContainsFunc(found, func(e raftmeta.Endpoint) bool { return e.Listener == name }):
			return nil, fmt.Errorf("line %d: listener %s appears twice", i+1, name)
		case at < 0:
		case ports[at].terms.domains != nil: // the address also decides which server names select a tenant
			return nil, fmt.Errorf("line %d: listener %s has tenant-domain=, so only advertise= can set its address", i+1, name)
		default:
			found = append(found, raftmeta.Endpoint{Listener: name, Host: host, Port: int32(port)})
		}
	}
	return found, nil
}

func addressOf(e raftmeta.Endpoint) string {
	return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
}
