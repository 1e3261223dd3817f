//go:build deployed

package deployed

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// kubelet stands in for those of all hosts. It runs a pod's container by the pod's own args, env, user, volumes and probes: as process 1, in a root
// that holds only the program and that it cannot write to, and at an address that no pod has had before.
//
// It restarts nothing. Whatever would make a real one do so fails the test: an exit that nobody asked for, a liveness probe, the end of the grace.
type kubelet struct {
	api   *api
	dir   string // holds the program
	names atomic.Pointer[map[string][]string]
	ended atomic.Int64 // pods that have stopped in order
	hold  atomic.Bool  // new pods are not started
}

// pod is what the kubelet reads of one.
type pod struct {
	Metadata struct {
		Name, UID                  string
		Labels                     map[string]string
		DeletionGracePeriodSeconds int // above 0 once it is to go
	}
	Spec struct {
		NodeName        string
		SecurityContext struct{ RunAsUser, RunAsGroup, FSGroup int }
		Containers      [1]container
		Volumes         []struct {
			Name                  string
			PersistentVolumeClaim struct{ ClaimName string }
			Secret                struct{ SecretName string }
		}
	}
}

type container struct {
	Args []string
	Env  []struct {
		Name, Value string
		ValueFrom   struct {
			FieldRef     struct{ FieldPath string }
			SecretKeyRef struct{ Name, Key string }
		}
	}
	Ports []struct {
		Name          string
		ContainerPort int
	}
	VolumeMounts                  []struct{ Name, MountPath string }
	ReadinessProbe, LivenessProbe probe
}

type probe struct {
	HTTPGet                                         struct{ Scheme, Path, Port string }
	PeriodSeconds, TimeoutSeconds, FailureThreshold int
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }

// startKubelet runs pods, and DNS for their names, until the test ends.
func startKubelet(t *testing.T, a *api, dir string) *kubelet {
	k := &kubelet{api: a, dir: dir}
	k.names.Store(new(map[string][]string))
	sh(t, `echo "$1" > resolv.conf; mkdir -p "$(dirname "$(readlink -m /etc/resolv.conf)")"; [ -e /etc/resolv.conf ] || touch /etc/resolv.conf
		mount --bind resolv.conf /etc/resolv.conf`, resolvConf) // it may be a link into /run, which is empty here
	dns, err := net.ListenPacket("udp", labIP+":53")
	must(t, err)
	var work sync.WaitGroup
	work.Go(func() { serveDNS(dns, func(name string) []string { return (*k.names.Load())[name] }) })
	work.Go(func() { k.watch(t, &work) })
	t.Cleanup(func() { dns.Close(); work.Wait() })
	return k
}

func (k *kubelet) watch(t *testing.T, work *sync.WaitGroup) {
	deletions := map[string]chan time.Duration{} // by the pod's UID; each gets the grace
	for ; t.Context().Err() == nil; time.Sleep(200 * time.Millisecond) {
		var pods struct{ Items []pod }
		names, err := k.api.addresses()
		if err := errors.Join(err, k.api.call(http.MethodGet, core+"/pods", "", &pods)); err != nil {
			t.Error(err)
			return
		}
		k.names.Store(&names)
		for _, p := range pods.Items {
			if deletions[p.Metadata.UID] == nil && p.Spec.NodeName != "" && !k.hold.Load() {
				h, deleted := host(len(deletions)), make(chan time.Duration, 1)
				deletions[p.Metadata.UID] = deleted
				work.Go(func() {
					if err := k.run(t.Context(), p, h, deleted); err != nil {
						t.Errorf("pod %s: %v", p.Metadata.Name, err)
					}
				})
			}
			if deleted := deletions[p.Metadata.UID]; p.Metadata.DeletionGracePeriodSeconds > 0 && len(deleted) < cap(deleted) {
				deleted <- seconds(p.Metadata.DeletionGracePeriodSeconds)
			}
		}
	}
}

// run is the life of a pod.
func (k *kubelet) run(ctx context.Context, p pod, h host, deleted <-chan time.Duration) error {
	cmd, err := k.launch(p, h)
	if err != nil {
		return err
	}
	defer cmd.Process.Kill()
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	c, path := p.Spec.Containers[0], core+"/pods/"+p.Metadata.Name
	report := func(ready string) error {
		return k.api.call(http.MethodPatch, path+"/status", fmt.Sprintf(
			`{"status": {"phase": "Running", "podIP": %q, "conditions": [{"type": "Ready", "status": %q, "lastTransitionTime": %q}]}}`,
			h.ip(), ready, time.Now().Format(time.RFC3339)), nil)
	}
	readiness, liveness := time.Tick(seconds(c.ReadinessProbe.PeriodSeconds)), time.Tick(seconds(c.LivenessProbe.PeriodSeconds))
	unready, dead := c.ReadinessProbe.FailureThreshold, 0 // failures in a row
	var graceOver <-chan time.Time
	for err = report("False"); err == nil; {
		select {
		case <-ctx.Done():
			return nil
		case <-readiness:
			before := unready
			if unready = c.failures(c.ReadinessProbe, h, unready); unready == c.ReadinessProbe.FailureThreshold {
				err = report("False")
			} else if unready == 0 && before >= c.ReadinessProbe.FailureThreshold {
				err = report("True")
			}
		case <-liveness:
			if dead = c.failures(c.LivenessProbe, h, dead); dead == c.LivenessProbe.FailureThreshold {
				return errors.New("its liveness probe has failed")
			}
		case grace := <-deleted:
			deleted, graceOver, err = nil, time.After(grace), cmd.Process.Signal(syscall.SIGTERM)
		case <-graceOver:
			return errors.New("it still runs at the end of its grace")
		case err := <-exited:
			if err != nil || graceOver == nil {
				return fmt.Errorf("it has not ended in order: %v", cmd.ProcessState)
			}
			k.ended.Add(1)
			return errors.Join(h.unplug(), k.api.call(http.MethodDelete, path+"?gracePeriodSeconds=0", "", nil))
		}
	}
	return err
}

// failures probes once, and counts on the failures in a row.
func (c container) failures(p probe, h host, before int) int {
	client := http.Client{Timeout: seconds(p.TimeoutSeconds), Transport: &http.Transport{DisableKeepAlives: true}}
	for _, port := range c.Ports {
		if port.Name == p.HTTPGet.Port {
			response, err := client.Get(fmt.Sprint(p.HTTPGet.Scheme, "://", h.ip(), ":", port.ContainerPort, p.HTTPGet.Path))
			if err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK {
				return 0
			}
		}
	}
	return before + 1
}

func (k *kubelet) launch(p pod, h host) (*exec.Cmd, error) {
	root, user := filepath.Join(k.dir, h.name()), p.Spec.SecurityContext
	env, expand, err := k.environment(p, h)
	if err := errors.Join(err, h.plug(), k.furnish(p, root)); err != nil {
		return nil, err
	}
	cmd := exec.Command("nsenter", "--net="+h.netns(), "unshare", "--root", root, "--mount-proc",
		fmt.Sprint("--setuid=", user.RunAsUser), fmt.Sprint("--setgid=", user.RunAsGroup), "/chronik")
	for _, arg := range p.Spec.Containers[0].Args {
		cmd.Args = append(cmd.Args, expand.Replace(arg))
	}
	cmd.Env, cmd.SysProcAttr = env, &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
	return cmd, start(cmd, filepath.Join(k.dir, p.Metadata.Name+".log"))
}

// environment returns a container's variables, and what replaces $(NAME) by them.
func (k *kubelet) environment(p pod, h host) (env []string, expand *strings.Replacer, err error) {
	fields := map[string]string{"metadata.name": p.Metadata.Name, "metadata.namespace": namespace, "status.podIP": h.ip()}
	for label, value := range p.Metadata.Labels {
		fields["metadata.labels['"+label+"']"] = value
	}
	var pairs []string
	for _, e := range p.Spec.Containers[0].Env {
		secret, err := k.secret(e.ValueFrom.SecretKeyRef.Name)
		if err != nil {
			return nil, nil, err
		}
		value := e.Value + fields[e.ValueFrom.FieldRef.FieldPath] + string(secret[e.ValueFrom.SecretKeyRef.Key]) // the API allows one of them
		env, pairs = append(env, e.Name+"="+value), append(pairs, "$("+e.Name+")", value)
	}
	return env, strings.NewReplacer(pairs...), nil
}

// secret is empty for an empty name.
func (k *kubelet) secret(name string) (data map[string][]byte, err error) {
	var secret struct{ Data map[string][]byte }
	if name != "" {
		err = k.api.call(http.MethodGet, core+"/secrets/"+name, "", &secret)
	}
	return secret.Data, err
}

// furnish makes the root of a container. A claim is a folder that looks like a new ext4 volume.
func (k *kubelet) furnish(p pod, root string) error {
	_, failed := try(`mkdir -p "$1"/{dev,etc,proc}; ln chronik "$1"; cp resolv.conf "$1"/etc; touch "$1"/dev/null; mount --bind /dev/null "$1"/dev/null`, root)
	targets := map[string]string{}
	for _, mount := range p.Spec.Containers[0].VolumeMounts {
		targets[mount.Name] = filepath.Join(root, mount.MountPath)
		failed = errors.Join(failed, os.MkdirAll(targets[mount.Name], 0o755))
	}
	for _, v := range p.Spec.Volumes {
		files, err := k.secret(v.Secret.SecretName)
		for name, data := range files {
			err = errors.Join(err, os.WriteFile(filepath.Join(targets[v.Name], name), data, 0o644))
		}
		if claim := v.PersistentVolumeClaim.ClaimName; claim != "" {
			_, err = try(`install -d -g $3 -m 2775 $1 $1/lost+found; mount --bind $1 "$2"`, claim, targets[v.Name], fmt.Sprint(p.Spec.SecurityContext.FSGroup))
		}
		failed = errors.Join(failed, err)
	}
	return failed
}
