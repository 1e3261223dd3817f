//go:build deployed

package deployed

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

var (
	keep     = flag.Duration("keep", 0, "how long the lab of TestLab, or of a failed TestKube test, stays up")
	labHosts = flag.Int("hosts", 3, "Kubernetes nodes of TestLab")
)

// kube is a Kubernetes cluster. Each host has its own namespaces, containerd, kubelet and kube-proxy, and is in its
// own zone. The test provides what a cloud would: DNS, load balancers, volumes and a registry.
type kube struct {
	api  *api
	dir  string
	work sync.WaitGroup // ends with the test's context

	mu    sync.Mutex      // guards exits
	exits map[string]exit // by container ID
}

// exit is the end of a container.
type exit struct {
	pod, reason string
	code        int
	planned     bool // its pod was being deleted
}

// onKubernetes runs a test in a directory that holds deploy/kubernetes, deploy/chart, docs/kubernetes/kubernetes.md and a release in dist.
// kubectl, helm and chronik use a new cluster with that many hosts. Each prepare runs first, outside the lab.
func onKubernetes(t *testing.T, hosts int, test func(*kube), prepare ...func(t *testing.T, dir string)) {
	inSandbox(t, func(dir string) {
		findKubernetes(t)
		prepareImages(t, dir)
		sh(t, `cd "$1"; cp -r --parents deploy/kubernetes deploy/chart docs/kubernetes/kubernetes.md "$2"`, checkout, dir)
		for _, p := range prepare {
			p(t, dir)
		}
	}, func(dir string) {
		syscall.Umask(0o022) // pods are not root
		t.Chdir(dir)
		t.Setenv("PATH", dir+"/bin:"+os.Getenv("PATH"))
		t.Setenv("CHRONIK_BOOTSTRAP_SERVER", "chronik:9092")
		t.Setenv("CHRONIK_HTTP", "http://chronik:6092")
		k := &kube{dir: dir, exits: map[string]exit{}}
		t.Cleanup(k.work.Wait)
		defer k.explainFailure(t)
		k.api = startControlPlane(t)
		k.startRegistry(t)
		k.startNetwork(t)
		k.startStorage(t)
		follow(t, k, "/api/v1/pods", k.podChanged)
		startHosts(t, hosts)
		test(k)
	})
}

func startHosts(t *testing.T, count int) {
	sh(t, `echo 1 >/proc/sys/net/ipv4/ip_forward`) // of the lab's isolated network namespace
	for h := range host(count) {
		must(t, h.plug())
		sh(t, `ip route add 10.79.$1.0/24 via $2; ip -n $3 route add default via $4
			ip netns exec $3 sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'`, fmt.Sprint(h), h.ip(), h.name(), labIP)
		for other := range h {
			sh(t, `ip -n $1 route add 10.79.$5.0/24 via $6; ip -n $4 route add 10.79.$2.0/24 via $3`,
				h.name(), fmt.Sprint(h), h.ip(), other.name(), fmt.Sprint(other), other.ip())
		}
		must(t, start(exec.Command("nsenter", "--net="+h.netns(), "sandbox.sh", "host.sh", fmt.Sprint(h), labIP), "hosts.log"))
	}
	sh(t, `ip route add $1 via $2`, serviceRange, host(0).ip())
	await(t, `[ $(kubectl get nodes -o 'jsonpath={range .items[*]}untainted{.spec.taints}{"\n"}{end}' | grep -cx untainted) = $1 ]
		kubectl get serviceaccount default`, fmt.Sprint(count))
}

// follow calls changed for each change of the resources under path, until the test ends.
func follow[T any](t *testing.T, k *kube, path string, changed func(ctx context.Context, resource T, deleted bool) error) {
	ctx := t.Context()
	k.work.Go(func() {
		err := watch(ctx, k.api, path, func(resource T, deleted bool) {
			if err := changed(ctx, resource, deleted); err != nil && ctx.Err() == nil {
				t.Log(err) // the resource may be gone; otherwise the test fails while it waits for the effect
			}
		})
		if ctx.Err() == nil {
			t.Error(err)
		}
	})
}

type pod struct {
	Metadata metadata
	Spec     struct{ NodeName string }
	Status   struct {
		ContainerStatuses []struct {
			State, LastState struct {
				Terminated struct {
					ContainerID, Reason string
					ExitCode            int
				}
			}
		}
	}
}

// podChanged records how containers end, and keeps their logs in pods, because the kubelet deletes them with the pod.
func (k *kube) podChanged(_ context.Context, p pod, _ bool) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, c := range p.Status.ContainerStatuses {
		if end := c.LastState.Terminated; end.ContainerID != "" {
			k.exits[end.ContainerID] = exit{p.Metadata.Name, end.Reason, end.ExitCode, false}
		}
		if end := c.State.Terminated; end.ContainerID != "" {
			k.exits[end.ContainerID] = exit{p.Metadata.Name, end.Reason, end.ExitCode, p.Metadata.DeletionTimestamp != ""}
		}
	}
	logs, err := filepath.Glob(filepath.Join(k.dir, p.Spec.NodeName, "pods", "*_"+p.Metadata.UID, "*", "*.log"))
	if err != nil {
		return err
	}
	for _, log := range logs {
		kept := filepath.Join(k.dir, "pods", p.Metadata.Name+"."+p.Metadata.UID[:8]+"."+filepath.Base(log))
		if err := os.MkdirAll(filepath.Dir(kept), 0o755); err != nil {
			return err
		}
		if err := os.Link(log, kept); err != nil && !os.IsExist(err) && !os.IsNotExist(err) {
			return err
		}
	}
	return nil
}

// cleanExits returns the number of Chronik containers that have ended since the last call. It fails the test for each
// that crashed, failed its liveness probe or outlasted its grace period.
func (k *kube) cleanExits(t *testing.T) (count int) {
	t.Helper()
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, e := range k.exits {
		if strings.Contains(e.pod, "operator") {
			continue
		}
		count++
		if e.code != 0 || !e.planned {
			t.Errorf("pod %s did not stop cleanly: %+v", e.pod, e)
		}
	}
	clear(k.exits)
	return count
}

// forgetExits is for scenarios in which containers crash.
func (k *kube) forgetExits() {
	k.mu.Lock()
	defer k.mu.Unlock()
	clear(k.exits)
}

func (k *kube) explainFailure(t *testing.T) {
	if !t.Failed() {
		return
	}
	t.Log(try(`set +e; exec 2>&1; kubectl get nodes,pods,pvc -A -o wide; kubectl get events -A --field-selector type=Warning | tail -n 20
		tail -n 5 hosts.log host-0/*.log kube-*.log | cut -c -300; tail -n 20 $(ls -t pods/* | head -n 6) | cut -c -400`))
	k.stayUp(t)
}

// stayUp waits for the time that -keep gives, or until the file enter is deleted.
func (k *kube) stayUp(t *testing.T) {
	if *keep == 0 {
		return
	}
	script := fmt.Sprintf(`#!/bin/sh
ns=/proc/%s/ns
[ "$(readlink $ns/pid_for_children)" = %q ] || { echo 'the lab has ended' >&2; exit 1; }
exec nsenter --net=$ns/net --mount=$ns/mnt --pid=$ns/pid_for_children \
	env -i -C %q TERM="$TERM" HOME=%[3]q TEST_LAB=%[3]q PATH=%q "${@:-bash}"
`, os.Getenv("SANDBOX_PID"), sh(t, `readlink /proc/self/ns/pid`), k.dir, os.Getenv("PATH"))
	enter, end := filepath.Join(k.dir, "enter"), time.Now().Add(*keep)
	must(t, os.WriteFile(enter, []byte(script), 0o700))
	t.Logf("the lab is up until %s\nrun commands in it with: %s [COMMAND...]\nkubeconfig, valid inside: %s/.kube/config\n"+
		"end it sooner with: rm %[2]s", end.Format(time.TimeOnly), enter, k.dir)
	for ; time.Now().Before(end); time.Sleep(time.Second) {
		if _, err := os.Stat(enter); err != nil {
			return
		}
	}
}

// TestKubeLab keeps a cluster up for manual use.
func TestKubeLab(t *testing.T) {
	if *keep == 0 {
		t.Skip("run `make kube-test ONLY=Lab KEEP=30m`")
	}
	onKubernetes(t, *labHosts, func(k *kube) { k.stayUp(t) })
}
