package mirror

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testca"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// timeout bounds each wait. It allows for a JVM that starts on a busy machine.
const timeout = 2 * time.Minute

var (
	repoRoot, cacheDir string
	workDir            string // has the data and logs of all servers, and the source files

	cleanups struct {
		sync.Mutex
		list []func() error
	}
)

func TestMain(m *testing.M) {
	var err error
	repoRoot, err = filepath.Abs("../..")
	if err == nil {
		workDir, err = os.MkdirTemp("", "chronik-mirror-")
	}
	if err != nil {
		log.Fatal(err)
	}
	cacheDir = filepath.Join(repoRoot, ".cache", "integration")
	t := setup{log.Default()}
	ca := testca.Authority(t, "mirror")
	ca.Write(t, filepath.Join(workDir, "ca.pem"), "")
	ca.Node(t).Write(t, filepath.Join(workDir, "kafka.pem"), filepath.Join(workDir, "kafka.key"))
	code := m.Run()
	for _, stop := range cleanups.list {
		if err := stop(); err != nil {
			log.Print(err)
		}
	}
	if code != 0 {
		fmt.Println("the logs of the servers are in", workDir)
	} else if err := os.RemoveAll(workDir); err != nil {
		log.Fatal(err)
	}
	os.Exit(code)
}

// setup is a testca.T outside of a test.
type setup struct{ *log.Logger }

func (setup) Helper() {}

// atExit stops a shared server after the last test.
func atExit(stop func() error) {
	cleanups.Lock()
	defer cleanups.Unlock()
	cleanups.list = append(cleanups.list, stop)
}

func onlyInFullRun(t *testing.T) {
	t.Helper()
	testutil.SkipUnlessFull(t, "test-full")
}

// target is the cluster with the mirror topics.
type target struct {
	*cluster
	*fleet.Fleet
	binary   string
	registry string // the URL of the source's schema registry, which is a separate node
}

var sharedTarget = sync.OnceValues(func() (*target, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*timeout)
	defer cancel()
	binary, err := fleet.Build(ctx, repoRoot, workDir)
	if err != nil {
		return nil, err
	}
	registry := fleet.Spec{Program: []string{binary}, DataDir: filepath.Join(workDir, "registry")}
	process, err := registry.Start(ctx, filepath.Join(workDir, "registry.log"))
	if err != nil {
		return nil, err
	}
	atExit(process.Kill)
	c := &target{binary: binary, registry: "http://" + registry.HTTP + "/registry"}
	c.Fleet, err = fleet.New(fleet.Options{
		Binary: binary, Dir: workDir, Direct: true, Flags: []string{"--mirror-sources", workDir},
		Settings: []string{
			"mirror.sync.interval.ms=1000", "mirror.promote.quiet.ms=1000", "group.initial.rebalance.delay.ms=0", "schema.registry.url=" + c.registry,
		},
	})
	if err != nil {
		return nil, err
	}
	atExit(c.Fleet.Close)
	c.cluster, err = connect(c.Bootstrap())
	if err != nil {
		return nil, err
	}
	return c, c.Start(ctx)
})
