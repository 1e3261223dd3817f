package broker

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/base/principal"
	"github.com/chronik-stream/chronik/internal/security/sasl"
	"github.com/chronik-stream/chronik/raftmeta"
)

// portTerms restricts the tenants and mechanisms that the clients of a listener can authenticate with.
type portTerms struct {
	kafka.Terms
	domains   []string // the first label of a server name under one of these selects the tenant
	certifies string   // the tenant in which client certificates are valid
}

// checkTerms validates the listener's restrictions. secured is the listener's effective Security.
func (l *Listener) checkTerms(secured *Security) error {
	for _, m := range l.Mechanisms {
		if known := []sasl.Mechanism{sasl.SCRAM256, sasl.SCRAM512, sasl.Plain, sasl.Bearer}; !slices.Contains(known, sasl.Mechanism(m)) {
			return fmt.Errorf("mechanisms: %q is none of %v", m, known)
		}
	}
	host, labelled := strings.CutPrefix(l.AdvertiseHost, kafka.TenantLabel)
	switch {
	case l.Tenant != "" && !raftmeta.ValidTenantName(l.Tenant):
		return fmt.Errorf("tenant %q: a name has 1 to 63 of a-z, 0-9 and -", l.Tenant)
	case l.Tenant != "" && l.TenantDomain != "":
		return errors.New("tenant= and tenant-domain= exclude each other")
	case l.Tenant != "" && l.Security.KafkaAuth == "optional":
		return errors.New("tenant= requires authentication: remove auth=optional")
	case labelled != (l.TenantDomain != ""), labelled && host == "", strings.Contains(host, "{"):
		return errors.New("tenant-domain= and advertise={tenant}.HOST:PORT go together: clients have to name their tenant to each broker")
	case labelled && !secured.usesTLS():
		return errors.New("tenant-domain= needs TLS, because clients send the name with SNI")
	}
	return nil
}

func (l *Listener) terms() portTerms {
	t := portTerms{Terms: kafka.Terms{Tenant: l.Tenant}}
	for _, m := range l.Mechanisms {
		t.Mechanisms = append(t.Mechanisms, sasl.Mechanism(m))
	}
	if l.TenantDomain != "" {
		t.domains = []string{strings.ToLower(l.TenantDomain), strings.ToLower(strings.TrimPrefix(l.AdvertiseHost, kafka.TenantLabel))}
	}
	if l.Security.ClientCAFile != "" { // the node's CAs are trusted only for the default tenant
		t.certifies = l.Tenant
	}
	return t
}

// of returns the restrictions for a client after its TLS handshake, and the principal of its certificate, or "" if it
// has no valid one.
func (p *portTerms) of(shown *tls.ConnectionState, rules principal.Rules) (t kafka.Terms, who string, err error) {
	t = p.Terms
	server := strings.ToLower(shown.ServerName)
	if label, domain, _ := strings.Cut(server, "."); slices.Contains(p.domains, domain) && !slices.Contains(p.domains, server) {
		if !raftmeta.ValidTenantName(label) {
			return t, "", fmt.Errorf("the client asks for the server %.100q, which does not begin with the name of a tenant", server)
		}
		t.Tenant = label
	}
	if len(shown.VerifiedChains) == 0 || t.Tenant != p.certifies {
		return t, "", nil
	}
	subject, err := sasl.DistinguishedName(shown.VerifiedChains[0][0].RawSubject)
	if err != nil {
		return t, "", err
	}
	name, ok := rules.Name(subject)
	switch {
	case !ok && subject == "":
		return t, "", errors.New("the client certificate has no subject, and ssl.principal.mapping.rules need one")
	case !ok:
		return t, "", fmt.Errorf("ssl.principal.mapping.rules map the subject %.200q to no valid user name", subject)
	case name == "": // all certificates without a subject would share one principal
		return t, "", nil
	}
	return t, "User:" + name, nil
}

// lacksSubject reports whether a client has shown a valid certificate with an empty subject, as SPIFFE issues them.
func lacksSubject(shown *tls.ConnectionState) bool {
	return len(shown.VerifiedChains) > 0 && len(shown.VerifiedChains[0][0].Subject.Names) == 0
}
