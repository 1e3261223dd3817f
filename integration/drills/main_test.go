// Package drills tests the alerts, dashboards and runbooks of deploy/observe with a real Prometheus on live clusters.
// The drills need root and a few minutes: `make drills`. The other tests are part of `make integration`.
package drills

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

const (
	root  = "../.."
	cache = root + "/.cache/integration"
	// patience bounds each wait.
	patience = 3 * time.Minute
)

// binary is the broker under test.
var binary string

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "chronik-drills")
	if err == nil {
		binary, err = fleet.Build(context.Background(), root, dir)
	}
	code := 1
	if err == nil {
		code = m.Run()
	} else {
		fmt.Fprintln(os.Stderr, err)
	}
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

// program finds prometheus or promtool.
func program(t *testing.T, name string) string {
	t.Helper()
	for _, place := range []string{name, filepath.Join(cache, "prometheus/usr/bin", name)} {
		if path, err := exec.LookPath(place); err == nil {
			return path
		}
	}
	t.Fatalf("%s is missing: run integration/setup.sh, or put it on PATH", name)
	return ""
}

var must = testutil.Must

// await polls until cond is nil, slowly enough not to add load.
func await(t *testing.T, what string, cond func() error) {
	t.Helper()
	for began, tick := time.Now(), time.Tick(250*time.Millisecond); ; <-tick {
		if err := cond(); err == nil {
			return
		} else if time.Since(began) > patience {
			t.Fatalf("waiting for %s: %v", what, err)
		}
	}
}
