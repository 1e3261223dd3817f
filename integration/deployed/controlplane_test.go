//go:build deployed

package deployed

import (
	"bytes"
	"crypto/tls"
	"crypto/x509/pkix"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/chronik-stream/chronik/internal/testca"
)

const (
	apiServer = "https://127.0.0.1:6443"
	namespace = "streams"
	core      = "/api/v1/namespaces/" + namespace
)

var kubernetes = flag.String("kubernetes", "", "release whose control plane is built from its source, such as 1.35.12")

// findKubernetes takes the programs that are on PATH. If some are not, and micromamba is, it installs them in .cache.
func findKubernetes(t *testing.T) {
	if *kubernetes != "" {
		built := inCheckout(t, ".cache/kube-"+*kubernetes)
		build := exec.CommandContext(t.Context(), "./build-kubernetes.sh", *kubernetes, built)
		build.Stderr = t.Output()
		must(t, build.Run())
		t.Setenv("PATH", built+"/bin:"+os.Getenv("PATH"))
	}
	programs, cache := []string{"etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl"}, inCheckout(t, ".cache/kube")
	t.Setenv("PATH", os.Getenv("PATH")+":"+cache+"/bin")
	if _, err := try(`type "$@"`, programs...); err != nil {
		need(t, fmt.Sprint("install it, or put these of Kubernetes 1.34 on PATH: ", programs), "micromamba")
		sh(t, `micromamba create -y -q -p "$1" -c conda-forge kubernetes-server=1.34.3 kubernetes-client=1.34.3 etcd`, cache)
	}
}

// api is a client of the API server.
type api struct{ http.Client }

// startControlPlane starts Kubernetes with four hosts in a zone each, and a namespace that admits only pods of the restricted security standard.
func startControlPlane(t *testing.T, dir string) *api {
	authority := testca.Authority(t, "kubernetes")
	admin := authority.Issue(t, pkix.Name{CommonName: "admin", Organization: []string{"system:masters"}}, time.Now().Add(24*time.Hour))
	authority.Write(t, "kube-ca.pem", "")
	admin.Write(t, "kube.pem", "kube.key")
	sh(t, `kubectl config set-cluster lab --server $1 --certificate-authority kube-ca.pem
		kubectl config set-credentials admin --client-certificate kube.pem --client-key kube.key
		kubectl config set-context lab --cluster lab --user admin --namespace $2; kubectl config use-context lab`, apiServer, namespace)
	run := func(line string) {
		words := strings.Fields(line)
		must(t, start(exec.Command(words[0], words[1:]...), filepath.Join(dir, words[0]+".log")))
	}
	run(`etcd --data-dir /run/etcd`)
	run(`kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address 127.0.0.1 --advertise-address ` + labIP + ` --service-cluster-ip-range 10.78.0.0/24
		--tls-cert-file kube.pem --tls-private-key-file kube.key --client-ca-file kube-ca.pem
		--service-account-issuer lab --service-account-key-file kube.pem --service-account-signing-key-file kube.key
		--disable-admission-plugins TaintNodesByCondition --feature-gates PodTopologyLabelsAdmission=true`)
	await(t, `kubectl get --raw /readyz`)
	t.Log(sh(t, `kubectl version | grep Server`))
	const alone = ` --kubeconfig .kube/config --leader-elect=false --secure-port 0`
	run(`kube-controller-manager --controllers statefulset,disruption,endpointslice,persistentvolume-binder,pvc-protection,serviceaccount,garbagecollector` + alone)
	run(`kube-scheduler` + alone)
	sh(t, `kubectl create namespace $1; kubectl label namespace $1 pod-security.kubernetes.io/enforce=restricted
		for n in 0 1 2 3; do echo "---
{apiVersion: v1, kind: Node, metadata: {name: host-$n, labels: {kubernetes.io/hostname: host-$n, topology.kubernetes.io/zone: zone-$n}},
  status: {capacity: {cpu: 4, memory: 16Gi, pods: 10}}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: disk-$n},
  spec: {capacity: {storage: 1Ti}, accessModes: [ReadWriteOnce], hostPath: {path: /unused}}}"
		done | kubectl create -f -`, namespace)
	await(t, `kubectl get serviceaccount default`)
	return &api{http.Client{Timeout: time.Minute, Transport: &http.Transport{
		ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{RootCAs: authority.Pool(), Certificates: []tls.Certificate{admin.TLS()}},
	}}}
}

// call sends a body of JSON, which may be empty, and decodes the answer into answer unless that is nil.
func (a *api) call(method, path, body string, answer any) error {
	request, err := http.NewRequest(method, apiServer+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/strategic-merge-patch+json")
	}
	response, err := a.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	switch {
	case response.StatusCode != http.StatusOK:
		return fmt.Errorf("%s %s: %s", method, path, bytes.TrimSpace(text))
	case err != nil || answer == nil:
		return err
	}
	return json.Unmarshal(text, answer)
}

// resolvConf is that of pods, and of the test.
const resolvConf = "nameserver " + labIP + "\nsearch " + namespace + ".svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n"

// addresses are the names that Kubernetes' DNS would know, by the endpoints that its controller publishes. SERVICE.kafka.example.org stands for the
// load balancer of a service.
func (a *api) addresses() (map[string][]string, error) {
	var slices struct {
		Items []struct {
			Metadata  struct{ Labels map[string]string }
			Endpoints []struct {
				Addresses  []string
				Hostname   string
				Conditions struct{ Ready bool }
			}
		}
	}
	err := a.call(http.MethodGet, "/apis/discovery.k8s.io/v1/namespaces/"+namespace+"/endpointslices", "", &slices)
	names := map[string][]string{}
	for _, slice := range slices.Items {
		service := slice.Metadata.Labels["kubernetes.io/service-name"]
		inside := service + "." + namespace + ".svc.cluster.local."
		for _, e := range slice.Endpoints {
			for _, name := range []string{inside, e.Hostname + "." + inside, service + ".kafka.example.org."} {
				if e.Conditions.Ready {
					names[name] = append(names[name], e.Addresses...)
				}
			}
		}
	}
	return names, err
}

// serveDNS answers until conn is closed.
func serveDNS(conn net.PacketConn, lookup func(name string) []string) {
	for packet := make([]byte, 1500); ; {
		n, from, err := conn.ReadFrom(packet)
		if err != nil {
			return
		}
		var m dnsmessage.Message
		if m.Unpack(packet[:n]) != nil || len(m.Questions) != 1 {
			continue
		}
		q := m.Questions[0]
		m.Response, m.Authoritative, m.Additionals, m.RCode = true, true, nil, dnsmessage.RCodeNameError
		for _, ip := range lookup(q.Name.String()) {
			if m.RCode = dnsmessage.RCodeSuccess; q.Type == dnsmessage.TypeA {
				m.Answers = append(m.Answers, dnsmessage.Resource{
					Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}, Body: &dnsmessage.AResource{A: [4]byte(net.ParseIP(ip).To4())},
				})
			}
		}
		if answer, err := m.Pack(); err == nil {
			_, _ = conn.WriteTo(answer, from) // the client asks again
		}
	}
}
