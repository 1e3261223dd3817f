package integration

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
)

// transactor is a client that takes one step of a transaction at a time, so that a test can look at the broker in between. All its producers
// have one transactional id, which also names its group. Topics have one partition, and it reads only what is committed.
//
//	init P                 makes a producer and calls it P
//	write P VALUE TOPIC…   begins a transaction, and writes the value to each topic
//	copy P FROM TO N       begins a transaction with the group's next N records in upper case, and with its offset
//	commit P, abort P
//	read TOPIC N           returns the first N values
//
// One that is a process reads these as lines, and answers each with "ok VALUE…" or "error TEXT".
type transactor func(words ...string) (string, error)

// startTransactor starts a transactor that runs until ctx or the test ends.
type startTransactor func(ctx context.Context, t *testing.T, addr, id string) transactor

// processTransactor runs COMMAND… BOOTSTRAP ID.
func processTransactor(command ...string) startTransactor {
	return func(ctx context.Context, t *testing.T, addr, id string) transactor {
		cmd := exec.CommandContext(ctx, command[0], slices.Concat(command[1:], []string{addr, id})...)
		cmd.Dir = filepath.Join(repoRoot, "integration", "clients")
		cmd.Env = append(os.Environ(), "NODE_PATH="+filepath.Join(cacheDir, "node", "node_modules"), scriptLogin(addr))
		out, err := cmd.StdoutPipe()
		must(t, err)
		p, answers := startFed(t, cmd), bufio.NewScanner(out)
		return func(words ...string) (string, error) {
			if _, err := fmt.Fprintln(p.in, strings.Join(words, " ")); err != nil {
				return "", err
			}
			if !answers.Scan() {
				return "", errors.Join(errors.New("the client has ended"), ctx.Err())
			}
			if said, ok := strings.CutPrefix(answers.Text(), "ok "); ok {
				return said, nil
			}
			return "", errors.New(answers.Text())
		}
	}
}

// fed is a process whose standard input the test writes.
type fed struct {
	cmd    *exec.Cmd
	in     io.WriteCloser
	stderr bytes.Buffer // to be read after its end
}

func startFed(t *testing.T, cmd *exec.Cmd) *fed {
	in, err := cmd.StdinPipe()
	must(t, err)
	p := &fed{cmd: cmd, in: in}
	cmd.Stderr, cmd.SysProcAttr = &p.stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, cmd.Start())
	t.Cleanup(func() {
		must(t, ignoreGone(cmd.Process.Kill()))
		_ = cmd.Wait() // killed, or waited for already
		if t.Failed() {
			t.Logf("the stderr of %s ends:\n%s", cmd.Args[0], tail(p.stderr.String()))
		}
	})
	return p
}

func pythonTransactor(script string) startTransactor {
	return processTransactor(filepath.Join(cacheDir, "venv", "bin", "python"), filepath.Join("python", script))
}

// javaTransactor has one version of kafka-clients on its class path, and no other.
func javaTransactor(version, properties string) startTransactor {
	return func(ctx context.Context, t *testing.T, addr, id string) transactor {
		cp, err := classpath()
		must(t, err)
		flags := javaFlags(cp)
		if version != kafkaVersion(t) {
			cp = strings.Join([]string{jar(t, "kafka-clients-"+version), jar(t, "slf4j-api-*"), jar(t, "slf4j-simple-*"), filepath.Join(cacheDir, "classes.jar")}, ":")
			flags = slices.DeleteFunc(javaFlags(cp), func(flag string) bool { return strings.Contains(flag, "SharedArchiveFile") })
		}
		return processTransactor(slices.Concat([]string{"java"}, flags, []string{"Transactor", toolProperties(addr) + properties})...)(ctx, t, addr, id)
	}
}

// jar returns the path of a jar that setup.sh has fetched.
func jar(t *testing.T, pattern string) string {
	found, err := filepath.Glob(filepath.Join(cacheDir, "*jars", pattern+".jar"))
	if len(found) != 1 {
		t.Fatalf("%s.jar: found %v (%v): run integration/setup.sh", pattern, found, err)
	}
	return found[0]
}

// kcatTransactor runs a process for each transaction. The process writes to one topic, commits at the end of its input,
// and aborts on a signal.
func kcatTransactor(ctx context.Context, t *testing.T, addr, id string) transactor {
	k, err := newKcat(addr)
	must(t, err)
	open := map[string]*fed{}
	return func(words ...string) (string, error) {
		switch p := open[words[1]]; words[0] {
		case "write":
			p = startFed(t, k.command(ctx, "-P", "-t", words[3], "-X", "transactional.id="+id))
			open[words[1]] = p
			_, err := io.WriteString(p.in, words[2]+strings.Repeat("\n", 4096)) // kcat reads whole blocks, and skips empty lines
			return "", err
		case "abort":
			must(t, p.cmd.Process.Signal(syscall.SIGTERM))
			fallthrough
		case "commit":
			if err := errors.Join(p.in.Close(), p.cmd.Wait()); err != nil {
				return "", fmt.Errorf("%w: %s", err, &p.stderr)
			}
		case "read":
			out, err := k.run(ctx, "", "-C", "-t", words[1], "-c", words[2], "-X", "isolation.level=read_committed", "-f", "%s ")
			return strings.TrimSpace(string(out)), err
		}
		return "", nil
	}
}

func franzTransactor(ctx context.Context, t *testing.T, addr, id string) transactor {
	producers := map[string]*kgo.Client{}
	var copier *kgo.GroupTransactSession // reads and writes with one client, which takes the id over at the first copy
	return func(words ...string) (_ string, err error) {
		var records []*kgo.Record
		switch p := producers[words[1]]; words[0] {
		case "init":
			producers[words[1]] = franzClient(t, addr, kgo.TransactionalID(id))
			_, _, err = producers[words[1]].ProducerID(ctx)
		case "write":
			for _, topic := range words[3:] {
				records = append(records, &kgo.Record{Topic: topic, Value: []byte(words[2])})
			}
			err = errors.Join(p.BeginTransaction(), p.ProduceSync(ctx, records...).FirstErr())
		case "copy":
			if copier == nil {
				copier, err = kgo.NewGroupTransactSession(append(franzSeeds(addr), kgo.TransactionalID(id), kgo.ConsumerGroup(id), kgo.ConsumeTopics(words[2]), readCommitted)...)
				must(t, err)
				t.Cleanup(copier.Close)
			}
			for _, value := range takeValues(ctx, t, copier.Client(), atoi(t, words[4])) {
				records = append(records, &kgo.Record{Topic: words[3], Value: []byte(strings.ToUpper(value))})
			}
			err = errors.Join(copier.Begin(), copier.ProduceSync(ctx, records...).FirstErr())
		case "commit", "abort":
			if copier == nil {
				return "", p.EndTransaction(ctx, words[0] == "commit")
			}
			_, err = copier.End(ctx, words[0] == "commit")
		case "read":
			return strings.Join(takeValues(ctx, t, franzClient(t, addr, kgo.ConsumeTopics(words[1]), readCommitted), atoi(t, words[2])), " "), nil
		}
		return "", err
	}
}

func takeValues(ctx context.Context, t *testing.T, cl *kgo.Client, n int) (values []string) {
	t.Helper()
	for len(values) < n {
		fetches := cl.PollRecords(ctx, n-len(values))
		if err := fetches.Err(); err != nil {
			t.Fatalf("after %d records of %d: %v", len(values), n, err)
		}
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	return values
}

func saramaTransactor(ctx context.Context, t *testing.T, addr, id string) transactor {
	config := (&saramaClient{addr: addr, version: sarama.MaxVersion}).config()
	config.Producer.Idempotent, config.Producer.Transaction.ID, config.Net.MaxOpenRequests = true, id, 1
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	take := func(group, topic, n string, use func(*sarama.ConsumerMessage)) error {
		g, err := sarama.NewConsumerGroup([]string{addr}, group, config)
		must(t, err)
		return errors.Join(g.Consume(ctx, []string{topic}, saramaTaker{atoi(t, n), use}), g.Close())
	}
	producers := map[string]sarama.SyncProducer{}
	return func(words ...string) (_ string, err error) {
		var values []string
		var errs []error
		p := producers[words[1]]
		send := func(topic, value string) error {
			return p.SendMessages([]*sarama.ProducerMessage{{Topic: topic, Value: sarama.StringEncoder(value)}})
		}
		switch words[0] {
		case "init":
			p, err = sarama.NewSyncProducer([]string{addr}, config)
			must(t, err)
			producers[words[1]] = p
			t.Cleanup(func() { must(t, p.Close()) })
		case "write":
			must(t, p.BeginTxn())
			for _, topic := range words[3:] {
				errs = append(errs, send(topic, words[2]))
			}
		case "copy":
			must(t, p.BeginTxn())
			err = take(id, words[2], words[4], func(m *sarama.ConsumerMessage) {
				errs = append(errs, send(words[3], strings.ToUpper(string(m.Value))), p.AddMessageToTxn(m, id, nil))
			})
		case "commit":
			err = p.CommitTxn()
		case "abort":
			err = p.AbortTxn()
		case "read":
			err = take(id+"-reader", words[1], words[2], func(m *sarama.ConsumerMessage) { values = append(values, string(m.Value)) })
		}
		return strings.Join(values, " "), errors.Join(append(errs, err)...)
	}
}

// saramaTaker joins a group and reads n records.
type saramaTaker struct {
	n   int
	use func(*sarama.ConsumerMessage)
}

func (saramaTaker) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (saramaTaker) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (s saramaTaker) ConsumeClaim(_ sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for range s.n {
		if m, ok := <-claim.Messages(); ok {
			s.use(m)
		}
	}
	return nil
}

func atoi(t *testing.T, text string) int {
	n, err := strconv.Atoi(text)
	must(t, err)
	return n
}
