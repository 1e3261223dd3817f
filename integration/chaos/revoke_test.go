package chaos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// TestWhatIsTakenStaysTaken deletes users and tenants and turns ACLs on and off while the controller is killed, hangs,
// or is partitioned. Acknowledged changes must hold on every node once the cluster has healed, and after all nodes have
// restarted: nothing deleted reappears, and revoked access stays revoked.
func TestWhatIsTakenStaysTaken(t *testing.T) {
	w, ctx := newWorld(t, 3)
	seed := testutil.Seed(t)
	o := &office{T: t, World: w, password: filepath.Join(t.TempDir(), "password")}
	if err := os.WriteFile(o.password, []byte("right"), 0o600); err != nil {
		t.Fatal(err)
	}
	o.order(ctx, "user create boss --super --new-password-file "+o.password)
	o.order(ctx, "topic create secret --replication-factor 3")
	o.order(ctx, "acl create ANONYMOUS describe --cluster") // for the status checks
	faults := []drawFault{kill9(controller), pause(controller), isolate(controller, toAndFro)}
	if os.Getenv("CHRONIK_CHAOS_CYCLES") == "" { // each takes 15 s; make chaos runs them all
		faults = faults[:1]
	}
	for i, draw := range faults {
		f, err := draw(ctx, w, rand.New(rand.NewPCG(seed, uint64(i))))
		if err != nil {
			t.Fatal(err)
		}
		user, tenant := fmt.Sprintf("user-%d", i), fmt.Sprintf("tenant-%d", i)
		o.order(ctx, "user create "+user+" --new-password-file "+o.password)
		o.order(ctx, "tenant create "+tenant)
		o.order(ctx, "user create alice --tenant "+tenant+" --new-password-file "+o.password)
		o.order(ctx, "topic create orders --replication-factor 3 --tenant "+tenant)
		o.check(ctx, user, tenant+"/alice")

		if err := f.apply(ctx); err != nil {
			t.Fatal(err)
		}
		o.enforced = !o.enforced
		if o.enforced {
			o.order(ctx, "security enforce")
		} else {
			o.order(ctx, "security open")
		}
		o.order(ctx, "user delete "+user)
		o.order(ctx, "tenant delete "+tenant)
		o.gone, o.tenants = append(o.gone, user, tenant+"/alice"), append(o.tenants, tenant)
		held := &run{world: w}
		if err := held.hold(ctx, f, time.Second); err != nil {
			t.Errorf("fault %d, %s, did not bite: %v", i, f.Target, err)
		}
		if err := f.heal(ctx); err != nil {
			t.Fatal(err)
		}
		o.check(ctx)
	}
	if err := w.Fleet.Stop(ctx); err != nil {
		t.Fatal(err)
	}
	if err := startAll(ctx, w.Fleet); err != nil {
		t.Fatal(err)
	}
	o.check(ctx)
}

// office grants and revokes access as the owner of the nodes' data directories, and tracks the expected state.
type office struct {
	*testing.T
	*World
	password string
	enforced bool     // ACLs are enforced, so anonymous clients cannot see the topic secret
	gone     []string // users
	tenants  []string // that are gone
}

// order sends a command to each node in turn until one has executed it.
func (o *office) order(ctx context.Context, command string) {
	o.Helper()
	for attempt := 0; ; attempt++ {
		n := o.Fleet.Nodes()[attempt%len(o.Fleet.Nodes())]
		args := append(strings.Fields(command), "-b", filepath.Join(n.DataDir, "admin.sock"), "--timeout", "3s")
		cmd := exec.CommandContext(ctx, brokerBinary(o), args...)
		var said bytes.Buffer
		cmd.Stderr = &said
		err := cmd.Run()
		// A command that got no response may still have been executed.
		done := slices.ContainsFunc([]string{"exist", "there is a tenant", "no such", "being deleted"}, func(s string) bool { return strings.Contains(said.String(), s) })
		if err == nil || attempt > 0 && done {
			return
		}
		if ctx.Err() != nil || attempt == 50 {
			o.Fatalf("chronik %s: %v: %s", command, err, said.String())
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// check queries every node of a healthy cluster.
func (o *office) check(ctx context.Context, there ...string) {
	o.Helper()
	if err := errors.Join(o.AwaitWhole(ctx), o.AwaitApplied(ctx)); err != nil {
		o.Fatalf("%v\n%s", err, o.state(ctx))
	}
	for _, n := range o.Fleet.Nodes() {
		for _, user := range there {
			if _, err := o.ask(ctx, n, user); err != nil {
				o.Errorf("node %d does not let %s in: %v", n.ID, user, err)
			}
		}
		for _, user := range o.gone {
			o.checkGone(ctx, n, user)
		}
		code, err := o.ask(ctx, n, "")
		if err != nil || (code == kerr.TopicAuthorizationFailed.Code) != o.enforced {
			o.Errorf("node %d answers nobody in particular with code %d, %v; ACLs count: %v", n.ID, code, err, o.enforced)
		}
	}
	if err := fleet.Eventually(ctx, o.tenantsAreGone); err != nil {
		o.Error(err)
	}
}

// checkGone retries authenticating as user until the node rejects the credentials.
func (o *office) checkGone(ctx context.Context, n *fleet.Node, user string) {
	o.Helper()
	if err := fleet.Eventually(ctx, func() error {
		if _, err := o.ask(ctx, n, "boss"); err != nil { // a successful login resets the rate limiter, which would otherwise slow the node's responses
			return err
		}
		_, err := o.ask(ctx, n, user)
		if err == nil {
			o.Errorf("node %d lets %s in, who is deleted", n.ID, user)
		}
		if errors.Is(err, kerr.SaslAuthenticationFailed) {
			return nil
		}
		return err
	}); err != nil {
		o.Errorf("node %d meets %s, who is deleted, with %v", n.ID, user, err)
	}
}

// ask asks one node for the topic secret.
func (o *office) ask(ctx context.Context, n *fleet.Node, user string) (code int16, err error) {
	opts := append(clientOptions([]string{n.Kafka}), kgo.RequestRetries(0))
	if user != "" {
		opts = append(opts, kgo.SASL(scram.Auth{User: user, Pass: "right"}.AsSha512Mechanism()))
	}
	cl, err := kgo.NewClient(opts...)
	if err != nil {
		return 0, err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, progressDeadline)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr("secret")}}
	resp, err := cl.SeedBrokers()[0].Request(ctx, req)
	if err != nil {
		return 0, err
	}
	return resp.(*kmsg.MetadataResponse).Topics[0].ErrorCode, nil
}

func (o *office) tenantsAreGone() error {
	for _, n := range o.Fleet.Nodes() {
		for _, tenant := range o.tenants {
			files, err := os.ReadDir(filepath.Join(n.DataDir, "log", "@"+tenant))
			if err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
			if len(files) > 0 {
				return fmt.Errorf("node %d has files of %s, which is deleted: %v", n.ID, tenant, files)
			}
		}
	}
	return nil
}
