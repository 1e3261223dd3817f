package broker

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/testkit/testca"
)

// withListener gives a node the listener INSIDE, and returns its address.
func (n *testNode) withListener(change func(*Listener)) string {
	n.t.Helper()
	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		n.t.Fatal(err)
	}
	l := Listener{Name: "INSIDE", Port: port}
	if change != nil {
		change(&l)
	}
	n.options.Listeners = append(n.options.Listeners, l)
	return port.Addr().String()
}

// by returns a connection to another listener of a node.
func (n *testNode) by(address string) *rawConn {
	n.t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = conn.Close() })
	return &rawConn{t: n.t, conn: conn}
}

// TestListeners checks that every response with addresses uses the listener that the client connected to.
func TestListeners(t *testing.T) {
	n := &testNode{t: t, dir: t.TempDir(), options: Options{Config: map[string]string{
		"group.initial.rebalance.delay.ms": "0", "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT", // what older releases took
	}}}
	inside := n.withListener(func(l *Listener) { l.AdvertiseHost, l.AdvertisePort = "inside.example.org", 19094 })
	n.start()
	n.createTopic("there", 2)
	for address, want := range map[string]string{n.addr: n.addr, inside: "inside.example.org:19094"} {
		c := n.by(address)
		var heard []string
		hear := func(host string, port int32) { heard = append(heard, net.JoinHostPort(host, strconv.Itoa(int(port)))) }
		metadata := c.ask(kmsg.NewPtrMetadataRequest(), 12).(*kmsg.MetadataResponse)
		hear(metadata.Brokers[0].Host, metadata.Brokers[0].Port)
		if p := metadata.Topics[0].Partitions[0]; p.Leader != 1 || p.ErrorCode != 0 || metadata.ControllerID != 1 {
			t.Errorf("by %s: %+v", address, metadata)
		}
		for _, version := range []int16{2, 6} {
			found := c.ask(plausible(n, int16(kmsg.FindCoordinator), version), version).(*kmsg.FindCoordinatorResponse)
			if version < 4 {
				hear(found.Host, found.Port)
			} else {
				hear(found.Coordinators[0].Host, found.Coordinators[0].Port)
			}
		}
		cluster := c.ask(plausible(n, int16(kmsg.DescribeCluster), 1), 1).(*kmsg.DescribeClusterResponse)
		hear(cluster.Brokers[0].Host, cluster.Brokers[0].Port)
		heard = slices.Compact(heard)
		if len(heard) != 1 || heard[0] != want {
			t.Errorf("by %s one hears of %v, want %s", address, heard, want)
		}
	}
	if want := `chronik_wire_connections{listener="INSIDE"} 1`; !strings.Contains(n.askWeb("GET", "/metrics", "").Body.String(), want+"\n") {
		t.Errorf("the metrics do not have %s", want)
	}
	configs := n.raw().ask(plausible(n, int16(kmsg.DescribeConfigs), 4), 4).(*kmsg.DescribeConfigsResponse)
	found := map[string]string{}
	for _, c := range configs.Resources[1].Configs {
		found[c.Name] = deref(c.Value)
	}
	for name, want := range map[string]string{
		"listeners": "PLAINTEXT://" + n.addr + ",INSIDE://" + inside, "advertised.listeners": "PLAINTEXT://" + n.addr + ",INSIDE://inside.example.org:19094",
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,INSIDE:PLAINTEXT",
	} {
		if found[name] != want {
			t.Errorf("config %s is %q, want %q", name, found[name], want)
		}
	}
}

// TestABrokerWithoutTheListener checks that clients of the listener do not see that broker, and see no leader for its
// partitions.
func TestABrokerWithoutTheListener(t *testing.T) {
	t.Parallel()
	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	first := startCluster(t, 3, nil, func(o *Options) {
		if o.NodeID == 1 {
			o.Listeners = []Listener{{Name: "INSIDE", Port: port}}
		}
	})[0]
	c := first.by(port.Addr().String())
	first.createReplicated("there", 8, 1)
	for version, code := range map[int16]int16{5: kerr.LeaderNotAvailable.Code, 12: kerr.ListenerNotFound.Code} {
		metadata := c.ask(kmsg.NewPtrMetadataRequest(), version).(*kmsg.MetadataResponse)
		led, hidden := 0, 0
		for _, p := range metadata.Topics[0].Partitions {
			switch {
			case p.Leader == metadata.Brokers[0].NodeID && p.ErrorCode == 0:
				led++
			case p.Leader == -1 && p.ErrorCode == code:
				hidden++
			}
		}
		if len(metadata.Brokers) != 1 || led == 0 || hidden == 0 || led+hidden != 8 || metadata.ControllerID != metadata.Brokers[0].NodeID {
			t.Errorf("v%d: %+v", version, metadata)
		}
	}
	described := c.ask(plausible(first, int16(kmsg.DescribeTopicPartitions), 0), 0).(*kmsg.DescribeTopicPartitionsResponse)
	for _, p := range described.Topics[0].Partitions {
		if (p.LeaderID == -1) != (p.ErrorCode == kerr.ListenerNotFound.Code) {
			t.Errorf("%+v", p)
		}
	}
}

// TestWhereTheLeaderIsNow checks that a client that asks the wrong broker for a partition gets the leader's address on
// the client's own listener.
func TestWhereTheLeaderIsNow(t *testing.T) {
	t.Parallel()
	inside := map[int32]int32{} // port by broker
	nodes := startCluster(t, 3, nil, func(o *Options) {
		port, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		o.Listeners = []Listener{{Name: "INSIDE", Port: port}}
		inside[o.NodeID] = int32(port.Addr().(*net.TCPAddr).Port)
	})
	first := nodes[0]
	first.createReplicated("there", 3, 1)
	number := int32(0)
	for first.partitionOn("there", int(number)).Leader == 1 {
		number++
	}
	leader := first.partitionOn("there", int(number)).Leader
	until(t, "the listeners are not known", func() bool {
		b, _ := first.b.meta.Image().Broker(leader)
		_, known := b.At("INSIDE")
		return known
	})
	c := first.by(net.JoinHostPort("127.0.0.1", strconv.Itoa(int(inside[1]))))
	produced := c.ask(produceRequest(1, "there", number, testBatch(t, nil, "x")), 10).(*kmsg.ProduceResponse)
	if b := produced.Brokers; len(b) != 1 || b[0].NodeID != leader || b[0].Port != inside[leader] {
		t.Errorf("a producer hears of %+v, want broker %d at %d", b, leader, inside[leader])
	}
	fetched := c.ask(fetchRequest("there", first.topicID("there"), number, 0), 16).(*kmsg.FetchResponse)
	if b := fetched.Brokers; len(b) != 1 || b[0].NodeID != leader || b[0].Port != inside[leader] {
		t.Errorf("a consumer hears of %+v, want broker %d at %d", b, leader, inside[leader])
	}
}

// TestListenersHaveRulesOfTheirOwn has one listener that requires authentication and one that does not.
func TestListenersHaveRulesOfTheirOwn(t *testing.T) {
	n := &testNode{t: t, dir: t.TempDir()}
	inside := n.withListener(func(l *Listener) { l.Security.KafkaAuth = "required" })
	n.start()
	n.addUser("alice", "right")
	if c := n.by(inside); c.send(kmsg.NewPtrMetadataRequest(), 5) == 0 || !c.closed() {
		t.Error("a listener that demands logins serves without one")
	}
	c := n.by(inside)
	if code, _ := c.plainLogin("alice", "right"); code != 0 || len(c.ask(kmsg.NewPtrMetadataRequest(), 5).(*kmsg.MetadataResponse).Brokers) != 1 {
		t.Errorf("a login: code %d", code)
	}
}

// TestAListenerWithItsOwnCertificate requires client certificates on that listener, while the main port stays plaintext.
func TestAListenerWithItsOwnCertificate(t *testing.T) {
	ca, files := testca.Authority(t, "ca"), t.TempDir()
	s := Security{
		CertFile: filepath.Join(files, "node.pem"), KeyFile: filepath.Join(files, "node.key"), ClientCAFile: filepath.Join(files, "ca.pem"),
		KafkaTLS: "required", ClientCert: "required",
	}
	ca.Node(t).Write(t, s.CertFile, s.KeyFile)
	ca.Write(t, s.ClientCAFile, "")
	n := &testNode{t: t, dir: t.TempDir()}
	inside := n.withListener(func(l *Listener) { l.Security = s })
	n.start()
	if err := n.ping(nil); err != nil {
		t.Errorf("the main port: %v", err)
	}
	n.addr = inside
	if err := n.ping(nil); err == nil {
		t.Error("the listener serves without TLS")
	}
	config := &tls.Config{RootCAs: ca.Pool()}
	if err := n.ping(nil, kgo.DialTLSConfig(config.Clone())); err == nil {
		t.Error("the listener serves without a certificate")
	}
	config.Certificates = []tls.Certificate{ca.Issue(t, pkix.Name{CommonName: "alice"}, time.Now().Add(time.Hour)).TLS()}
	if err := n.ping(nil, kgo.DialTLSConfig(config)); err != nil {
		t.Errorf("with a certificate: %v", err)
	}
}

func TestOddListeners(t *testing.T) {
	port := &net.TCPListener{}
	for text, l := range map[string]Listener{
		"capitals": {Name: "public", Port: port}, "taken": {Name: "PLAINTEXT", Port: port}, "no port": {Name: "PUBLIC"},
		"--tls-cert": {Name: "PUBLIC", Port: port, Security: Security{KafkaTLS: "required"}}, "optional or required": {Name: "PUBLIC", Port: port, Security: Security{KafkaAuth: "yes"}},
		"is none of":                 {Name: "PUBLIC", Port: port, Mechanisms: []string{"GSSAPI"}},
		"1 to 63":                    {Name: "PUBLIC", Port: port, Tenant: "a/b"},
		"exclude":                    {Name: "PUBLIC", Port: port, Tenant: "a", TenantDomain: "test"},
		"requires authentication":    {Name: "PUBLIC", Port: port, Tenant: "a", Security: Security{KafkaAuth: "optional"}},
		"go together":                {Name: "PUBLIC", Port: port, TenantDomain: "test"},
		"needs TLS":                  {Name: "PUBLIC", Port: port, TenantDomain: "test", AdvertiseHost: "{tenant}.test"},
		"client-cert=required needs": {Name: "PUBLIC", Port: port, Security: Security{ClientCert: "required"}},
	} {
		o := Options{Listeners: []Listener{l}}
		if err := o.checkListeners(); err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("%+v: %v, want %q", l, err, text)
		}
	}
}
