package controller

import (
	"cmp"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/chronik-stream/chronik/deploy/operator/internal/admin"
	"github.com/chronik-stream/chronik/deploy/operator/internal/api"
	"github.com/chronik-stream/chronik/deploy/operator/internal/pki"
	"github.com/chronik-stream/chronik/deploy/operator/internal/plan"
)

// authority is the data of the Secret NAME-ca, from which all other credentials follow. It has two CAs, because a
// certificate of the peer CA lets its holder act as a node. During a rotation it also has their successors or their
// predecessors. Each step of a rotation is one write of this Secret.
type authority map[string][]byte

// The keys of a CA are a slot, a role, and ".crt" or ".key".
const (
	current, next, previous = "", "next-", "previous-"
	clientCA, peerCA        = "ca", "peer-ca" // the first signs the servers' certificates too

	gossipKey     = "gossip.key"
	saltKey       = "salt.key"
	passwordKey   = "operator.password"
	generationKey = "generation" // spec.tls.caGeneration of the newest CAs
	changedKey    = "changed"    // the time of the last step
)

func (a authority) pair(name string) pki.Pair {
	return pki.Pair{Cert: a[name+".crt"], Key: a[name+".key"]}
}

func (a authority) put(name string, p pki.Pair) {
	a[name+".crt"], a[name+".key"] = p.Cert, p.Key
	if p.Cert == nil {
		delete(a, name+".crt")
		delete(a, name+".key")
	}
}

func (a authority) signer(role string) (tls.Certificate, error) {
	ca, err := a.pair(role).Parse()
	if err != nil {
		return ca, blocked("the CA's Secret to be repaired or deleted: " + role + ".crt: " + err.Error())
	}
	return ca, nil
}

func (a authority) bundle(role string) []byte {
	return slices.Concat(a.pair(current+role).Cert, a.pair(next+role).Cert, a.pair(previous+role).Cert)
}

// fill creates what is missing. Running nodes have a copy of the gossip key, which a new one would lock out.
func (a authority) fill(c *api.ChronikCluster, nodesGossipKey []byte, now time.Time) error {
	key := make([]byte, 32)
	rand.Read(key)
	for name, fresh := range map[string]string{
		gossipKey: cmp.Or(string(nodesGossipKey), base64.StdEncoding.EncodeToString(key)),
		saltKey:   rand.Text(), passwordKey: rand.Text(),
	} {
		if len(a[name]) == 0 {
			a[name] = []byte(fresh)
		}
	}
	if len(a.pair(clientCA).Cert) > 0 {
		return nil
	}
	return a.create(current, c, now)
}

func (a authority) create(slot string, c *api.ChronikCluster, now time.Time) error {
	for _, role := range []string{clientCA, peerCA} {
		ca, err := pki.NewCA("Chronik "+role, now)
		if err != nil {
			return err
		}
		a.put(slot+role, ca)
	}
	a[generationKey] = strconv.AppendInt(nil, int64(c.Spec.TLS.CAGeneration), 10)
	return nil
}

func (a authority) rotating() bool { return len(a.bundle(clientCA)) > len(a.pair(clientCA).Cert) }

// overlapEnd is when clients have had enough time to load the result of the last step.
func (a authority) overlapEnd(c *api.ChronikCluster) time.Time {
	changed, _ := time.Parse(time.RFC3339, string(a[changedKey])) // without one, there is nothing to wait for
	return changed.Add(c.Spec.TLS.CAOverlap.Duration)
}

// rotate takes the next step of a rotation, if one is due. loaded means that all nodes use the result of the last one.
func (a authority) rotate(c *api.ChronikCluster, loaded bool, now time.Time) (plan.CAStep, error) {
	ca, err := a.signer(clientCA)
	if err != nil {
		return plan.KeepCA, err
	}
	generation, _ := strconv.Atoi(string(a[generationKey])) // without one, a rotation is due
	step := plan.NextCA(plan.CA{
		Due: c.Spec.TLS.CAGeneration > generation || pki.Old(ca.Leaf, now), Expired: now.After(ca.Leaf.NotAfter),
		HasNext: a.pair(next+clientCA).Cert != nil, HasPrevious: a.pair(previous+clientCA).Cert != nil,
		Loaded: loaded, Overlapped: !now.Before(a.overlapEnd(c)),
	})
	switch step {
	case plan.AddCA:
		err = a.create(next, c, now)
	case plan.PromoteCA:
		for _, role := range []string{clientCA, peerCA} {
			a.put(previous+role, a.pair(current+role))
			a.put(current+role, a.pair(next+role))
			a.put(next+role, pki.Pair{})
		}
	case plan.DropCA:
		a.put(previous+clientCA, pki.Pair{})
		a.put(previous+peerCA, pki.Pair{})
	default:
		return step, nil
	}
	a[changedKey] = []byte(now.UTC().Format(time.RFC3339))
	return step, err
}

// renew keeps the certificate NAME.crt and its key in the data of a Secret valid.
func (a authority) renew(data map[string][]byte, name, role string, r pki.Request, now time.Time) error {
	ca, err := a.signer(role)
	if err != nil {
		return err
	}
	pair, err := r.Renew(authority(data).pair(name), ca, now)
	if err == nil {
		authority(data).put(name, pair)
	}
	return err
}

// renewNodes brings the data of the Secret that the pods mount up to date. A node reloads all its files together, so
// the certificate that it serves shows which CAs it trusts, provided that the certificate changes whenever they do.
func (a authority) renewNodes(data map[string][]byte, c *api.ChronikCluster, hosts []string, now time.Time) error {
	if !slices.Equal(data["ca.crt"], a.bundle(clientCA)) {
		delete(data, "tls.crt")
	}
	data["ca.crt"], data["peer-ca.crt"], data[gossipKey] = a.bundle(clientCA), a.bundle(peerCA), a[gossipKey]
	service, lifetime := serviceHost(c), c.Spec.TLS.CertificateLifetime.Duration
	hosts = append([]string{
		service, "*." + service, service + ".cluster.local",
		"*." + service + ".cluster.local", c.Name, c.Name + "." + c.Namespace,
		"localhost", "127.0.0.1", // for kubectl port-forward
	}, hosts...)
	return errors.Join(
		a.renew(data, "tls", clientCA, pki.Request{CommonName: c.Name, Hosts: hosts, Lifetime: lifetime}, now),
		a.renew(data, "peer", peerCA, pki.Request{
			CommonName: c.Name, Hosts: []string{"*." + service}, Client: true, Lifetime: lifetime,
		}, now),
	)
}

// operatorTLS returns the operator's own TLS config. Its certificate makes it a super user from a node's first start,
// and after a restore, when the cluster has no password that the operator knows.
func (a authority) operatorTLS(c *api.ChronikCluster, now time.Time) (*tls.Config, error) {
	own := authority{}
	err := a.renew(own, "tls", clientCA, pki.Request{CommonName: operatorName, Client: true, Lifetime: time.Hour}, now)
	if err != nil {
		return nil, err
	}
	cert, err := own.pair("tls").Parse()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(a.bundle(clientCA))
	return &tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: roots, ServerName: serviceHost(c)}, err
}

func (a authority) operatorLogin() admin.Login {
	return admin.Login{User: operatorName, Password: string(a[passwordKey])}
}
