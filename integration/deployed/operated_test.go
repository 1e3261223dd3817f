//go:build deployed

package deployed

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const (
	chart        = `dist/chronik-[0-9]*.tgz`
	operatorPods = `-l app.kubernetes.io/name=chronik-operator`
	brokerPods   = `-l chronik.stream/cluster=chronik`
	// ready also waits for the operator to have seen the newest spec.
	ready = `kubectl wait chronikcluster/chronik --for condition=Ready --timeout 6m`
)

// operated is the ChronikCluster chronik, which the release's chart has installed together with the operator.
type operated struct {
	*kube
	audit   *audit
	brokers []string
	login   []kgo.Opt
}

// withOperator runs a test on Kubernetes, and fails it if RBAC denied one of the operator's requests.
func withOperator(t *testing.T, hosts int, test func(*operated), prepare ...func(t *testing.T, dir string)) {
	onKubernetes(t, hosts, func(k *kube) {
		defer func() {
			if t.Failed() {
				t.Log(try(`kubectl get chronikclusters -o 'jsonpath={.items[*].status}'; echo; kubectl logs --tail 40 ` + operatorPods))
			}
		}()
		o := &operated{kube: k, audit: openAudit(t)}
		test(o)
		o.checkRBAC(t)
	}, prepare...)
}

// checkRBAC checks the operator's requests since the last call.
func (o *operated) checkRBAC(t *testing.T) {
	t.Helper()
	requests := o.audit.next(t)
	if len(requests) == 0 {
		t.Error("the audit log has no request of the operator's service account")
	}
	for _, r := range requests {
		if r.Annotations["authorization.k8s.io/decision"] == "forbid" {
			t.Errorf("RBAC denied %s %s", r.Verb, r.RequestURI)
		}
	}
}

// install installs the chart with values for the cluster's spec, and waits until the cluster is ready.
func (o *operated) install(t *testing.T, spec string) {
	t.Helper()
	began := time.Now()
	sh(t, `echo "cluster: $1" | helm install chronik `+chart+` -f -; `+ready, spec)
	t.Logf("ready %v after helm install", time.Since(began).Round(time.Second))
	o.connect(t, "chronik-admin")
}

// connect makes the chronik command and the producer use the credentials in a Secret, which it stores in a directory of
// the same name.
func (o *operated) connect(t *testing.T, secret string) {
	t.Helper()
	values := saveSecret(t, secret)
	for name, value := range map[string]string{
		"BOOTSTRAP_SERVER": values["bootstrap.servers"], "HTTP": values["url"], "TLS_CA": secret + "/ca.crt",
		"USER": values["username"], "PASSWORD": values["password"],
	} {
		t.Setenv("CHRONIK_"+name, value)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(values["ca.crt"]))
	o.brokers = strings.Split(values["bootstrap.servers"], ",")
	o.login = []kgo.Opt{
		kgo.DialTLSConfig(&tls.Config{RootCAs: roots}),
		kgo.SASL(scram.Auth{User: values["username"], Pass: values["password"]}.AsSha512Mechanism()),
	}
}

func saveSecret(t *testing.T, name string) map[string]string {
	t.Helper()
	var secret struct{ Data map[string][]byte }
	decode(t, `mkdir -p `+name+`; kubectl get -o json secret `+name, &secret)
	values := map[string]string{}
	for key, value := range secret.Data {
		values[key] = string(value)
		must(t, os.WriteFile(name+"/"+key, value, 0o600))
	}
	return values
}

// edit merges YAML into the cluster's spec.
func edit(t *testing.T, spec string) {
	t.Helper()
	sh(t, `kubectl patch chronikcluster/chronik --type merge -p "spec: $1"`, spec)
}

// change is like edit, and also waits until the operator has applied it.
func change(t *testing.T, spec string) {
	t.Helper()
	edit(t, spec)
	sh(t, ready)
}

// get returns a JSONPath of a resource, or of a list of them.
func get(t *testing.T, what, path string) string {
	t.Helper()
	return sh(t, `kubectl get $1 -o "jsonpath=$2"`, what, path)
}

func status(t *testing.T, path string) string {
	t.Helper()
	return get(t, "chronikcluster/chronik", "{.status"+path+"}")
}

// awaitStatus waits until a field of the status matches a regular expression.
func awaitStatus(t *testing.T, path, pattern string) string {
	t.Helper()
	return await(t, `kubectl get chronikcluster/chronik -o "jsonpath={.status$1}" | grep -E "$2"`, path, pattern)
}

// planned runs an operation under load, and checks it against the targets for rolling restarts.
func (o *operated) planned(t *testing.T, what string, operation func()) {
	t.Helper()
	holdToTheBar(t, what, o.brokers, operation, o.login...)
}

// request is an entry of the API server's audit log.
type request struct {
	Verb, RequestURI string
	Annotations      map[string]string
	ResponseStatus   struct{ Code int }
	User             struct {
		Username string
		Extra    map[string][]string
	}
}

func (r request) writes() bool { return !slices.Contains([]string{"get", "list", "watch"}, r.Verb) }

// audit reads the audit log while it grows.
type audit struct {
	*bufio.Reader
	line []byte // as far as it has been written
}

func openAudit(t *testing.T) *audit {
	file, err := os.OpenFile("audit.log", os.O_RDONLY|os.O_CREATE, 0o600)
	must(t, err)
	t.Cleanup(func() { file.Close() })
	return &audit{Reader: bufio.NewReader(file)}
}

// next returns the operator's requests since the last call.
func (a *audit) next(t *testing.T) (requests []request) {
	for {
		more, err := a.ReadBytes('\n')
		a.line = append(a.line, more...)
		if err == io.EOF {
			return requests
		}
		var r request
		if err == nil {
			err = json.Unmarshal(a.line, &r)
		}
		if err != nil {
			t.Error(err)
			return requests
		}
		a.line = nil
		if r.User.Username == "system:serviceaccount:"+namespace+":chronik-operator" {
			requests = append(requests, r)
		}
	}
}

// killAtEachStep kills each new operator process as soon as it has changed something in Kubernetes. That includes the
// status, which the operator updates after each request to the brokers. stop ends this and returns the number of kills.
func (o *operated) killAtEachStep(t *testing.T) (stop func() int) {
	log, killed := openAudit(t), map[string]bool{}
	ctx, cancel := context.WithCancel(t.Context())
	var killer sync.WaitGroup
	killer.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
			for _, r := range log.next(t) {
				pod := strings.Join(r.User.Extra["authentication.kubernetes.io/pod-name"], "")
				uid := strings.Join(r.User.Extra["authentication.kubernetes.io/pod-uid"], "")
				if killed[pod] || !r.writes() || r.ResponseStatus.Code >= http.StatusBadRequest {
					continue
				}
				killed[pod] = true
				killPod(uid)
				// A new pod starts at once, whereas the kubelet would back off. A drain may have deleted this one.
				_ = o.api.write(ctx, http.MethodDelete, core+"/pods/"+pod+"?gracePeriodSeconds=0", "")
			}
		}
	})
	return func() int {
		cancel()
		killer.Wait()
		return len(killed)
	}
}

// killPod sends SIGKILL to the programs of a pod's containers. /proc shows only the lab's processes.
func killPod(uid string) {
	processes, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, dir := range processes {
		groups, _ := os.ReadFile(dir + "/cgroup") // empty if the process has ended
		name, _ := os.ReadFile(dir + "/comm")
		var pid int
		if _, err := fmt.Sscanf(dir, "/proc/%d", &pid); err == nil &&
			strings.Contains(string(groups), "/pod"+uid+"/") && strings.HasPrefix(string(name), "chronik") {
			_ = syscall.Kill(pid, syscall.SIGKILL) // likewise
		}
	}
}
