package mirror

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/integration/fleet"
)

const (
	newest   = "4.4"
	password = "correct-horse"
)

var (
	kafkas = map[string]func() (*kafka, error){
		newest: sync.OnceValues(func() (*kafka, error) { return startKafka("kafka", newest, (*kafka).startKRaft) }),
		"3.9":  sync.OnceValues(func() (*kafka, error) { return startKafka("kafka", "3.9", (*kafka).startKRaft) }),
		"2.8":  sync.OnceValues(func() (*kafka, error) { return startKafka("kafka", "2.8", (*kafka).startWithZooKeeper) }),
	}
	jvmFlags = []string{"-Xmx384m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"}
)

// kafka is a source cluster.
type kafka struct {
	*cluster
	version string
	brokers []*broker // by id, from 1
}

// broker has three listeners: Spec.Kafka for the tests, secure with TLS and SASL, and one behind a proxy.
type broker struct {
	fleet.Spec
	secure, proxied string
	proxy           proxy
	process         *fleet.Process
	lives           int
}

func startKafka(name, version string, start func(*kafka, context.Context) error) (*kafka, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*timeout)
	defer cancel()
	k, count := &kafka{version: version}, 1
	if version == newest { // the crash tests kill one of them
		count = 2
	}
	var addresses []string
	for id := 1; id <= count; id++ {
		b, err := newBroker(filepath.Join(workDir, fmt.Sprintf("%s-%s-%d", name, version, id)), count)
		if err != nil {
			return nil, err
		}
		k.brokers, addresses = append(k.brokers, b), append(addresses, b.Kafka)
	}
	err := start(k, ctx)
	if err == nil {
		k.cluster, err = connect(addresses)
	}
	if err == nil {
		err = poll(ctx, func() error { return k.addUser(ctx, "mirror", kadm.ScramSha512) })
	}
	if err == nil {
		err = k.grant(ctx, allow("mirror", kadm.OpRead, kadm.OpDescribe, kadm.OpDescribeConfigs).Topics("*"),
			allow("mirror", kadm.OpDescribe).Groups("*").Clusters())
	}
	return k, err
}

func newBroker(dir string, replicas int) (*broker, error) {
	b := &broker{Spec: fleet.Spec{DataDir: dir}}
	var behindProxy string
	for _, address := range []*string{&b.Kafka, &b.Peer, &b.secure, &b.proxied, &behindProxy} {
		var err error
		*address, err = fleet.FreeAddress("127.0.0.1")
		if err != nil {
			return nil, err
		}
	}
	key, keyError := os.ReadFile(filepath.Join(workDir, "kafka.key"))
	certificate, certificateError := os.ReadFile(filepath.Join(workDir, "kafka.pem"))
	pem := strings.NewReplacer("\n", `\n`) // as a properties file escapes it
	const scram = "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;"
	listeners := "PLAINTEXT://" + b.Kafka + ",SECURE://" + b.secure + ",PROXIED://"
	b.Settings = []string{
		"listeners=" + listeners + behindProxy, "advertised.listeners=" + listeners + b.proxied,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL,PROXIED:PLAINTEXT,CONTROLLER:PLAINTEXT",
		"ssl.keystore.type=PEM", "ssl.keystore.key=" + pem.Replace(string(key)), "ssl.keystore.certificate.chain=" + pem.Replace(string(certificate)),
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "super.users=User:ANONYMOUS",
		"listener.name.secure.scram-sha-256." + scram, "listener.name.secure.scram-sha-512." + scram,
		`listener.name.secure.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_plain="` + password + `";`,
		fmt.Sprint("offsets.topic.replication.factor=", replicas), fmt.Sprint("transaction.state.log.replication.factor=", replicas),
		"offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2", "transaction.state.log.min.isr=1",
		"group.initial.rebalance.delay.ms=0", "transaction.abort.timed.out.transaction.cleanup.interval.ms=1000", "auto.create.topics.enable=false",
		"log.cleaner.backoff.ms=300", "log.cleaner.dedupe.buffer.size=4194304", "log.index.size.max.bytes=65536",
		"log.retention.ms=-1", "message.max.bytes=3000000", // TestConfigsAndPartitionsFollow expects these
	}
	return b, errors.Join(keyError, certificateError, b.proxy.start(b.proxied, behindProxy))
}

// startKRaft gives two brokers a separate controller, so that either can be killed.
func (k *kafka) startKRaft(ctx context.Context) error {
	first := k.brokers[0]
	controller := "CONTROLLER://" + first.Peer
	nodes, voter := slices.Clone(k.brokers), 1
	if len(k.brokers) == 1 {
		first.Settings[0] += "," + controller
	} else {
		// reference.sh is ready when the address in Kafka responds, which for a controller is that of a broker.
		nodes = append(nodes, &broker{Spec: fleet.Spec{DataDir: first.DataDir + "-controller", Kafka: first.Kafka, Settings: []string{
			"process.roles=controller", "listeners=" + controller, "super.users=User:ANONYMOUS",
		}}})
		voter = len(nodes)
	}
	var all errgroup.Group
	for i, b := range nodes {
		b.Program, b.Env = []string{filepath.Join(repoRoot, "integration", "reference.sh")}, []string{"CHRONIK_REFERENCE_JVM=" + strings.Join(jvmFlags, " ")}
		if k.version != newest {
			b.Env = append(b.Env, "CHRONIK_REFERENCE=3.9.1")
		}
		b.Settings = append(b.Settings, fmt.Sprint("node.id=", i+1), fmt.Sprintf("controller.quorum.voters=%d@%s", voter, first.Peer),
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
		if i+1 != voter {
			b.Settings = append(b.Settings, "process.roles=broker")
		}
		all.Go(func() error { return b.start(ctx) })
	}
	return all.Wait()
}

func (b *broker) start(ctx context.Context) (err error) {
	b.lives++
	b.process, err = b.Start(ctx, fmt.Sprintf("%s-life-%d.log", b.DataDir, b.lives))
	if err == nil {
		atExit(b.process.Kill)
	}
	return err
}

func (k *kafka) startWithZooKeeper(context.Context) error {
	b := k.brokers[0]
	launch := func(class string, settings ...string) error {
		config := b.DataDir + "-" + class
		if err := os.WriteFile(config, []byte(strings.Join(settings, "\n")), 0o600); err != nil {
			return err
		}
		args := slices.Concat(jvmFlags, []string{"-cp", filepath.Join(cacheDir, "kafka-2.8", "*"), class, config})
		process, err := fleet.Launch(exec.Command("java", args...), config+".log")
		if err == nil {
			atExit(process.Kill)
		}
		return err
	}
	host, port, _ := strings.Cut(b.Peer, ":")
	return errors.Join(
		launch("org.apache.zookeeper.server.ZooKeeperServerMain",
			"dataDir="+b.DataDir+"-zookeeper", "clientPortAddress="+host, "clientPort="+port, "admin.enableServer=false"),
		launch("kafka.Kafka", append(b.Settings, "broker.id=1", "log.dirs="+filepath.Join(b.DataDir, "log"), "zookeeper.connect="+b.Peer,
			"zookeeper.connection.timeout.ms=120000", "authorizer.class.name=kafka.security.authorizer.AclAuthorizer")...))
}

func (k *kafka) addUser(ctx context.Context, name string, mechanism kadm.ScramMechanism) error {
	altered, err := k.admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: name, Mechanism: mechanism, Iterations: 4096, Password: password}})
	return errors.Join(err, altered.Error())
}

func allow(user string, operations ...kadm.ACLOperation) *kadm.ACLBuilder {
	return kadm.NewACLs().Allow("User:" + user).AllowHosts("*").ResourcePatternType(kadm.ACLPatternLiteral).Operations(operations...)
}

func (k *kafka) grant(ctx context.Context, acls ...*kadm.ACLBuilder) (failure error) {
	for _, acl := range acls {
		created, err := k.admin.CreateACLs(ctx, acl)
		failure = errors.Join(failure, err)
		for _, c := range created {
			failure = errors.Join(failure, c.Err)
		}
	}
	return failure
}
