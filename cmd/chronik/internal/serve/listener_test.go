package serve

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/chronik-stream/chronik/broker"
)

func TestParseListener(t *testing.T) {
	l, err := parseListener("PUBLIC=0.0.0.0:9094 advertise=b1.example.org:443 tls=required auth=optional client-cert=required cert=a key=b client-ca=c tenant=d tenant-domain=e mechanisms=plain,SCRAM-SHA-512")
	want := broker.Listener{Name: "PUBLIC", AdvertiseHost: "b1.example.org", AdvertisePort: 443, Tenant: "d", TenantDomain: "e", Mechanisms: []string{"PLAIN", "SCRAM-SHA-512"}, Security: broker.Security{
		KafkaTLS: "required", KafkaAuth: "optional", ClientCert: "required", CertFile: "a", KeyFile: "b", ClientCAFile: "c",
	}}
	if diff := cmp.Diff(want, l.Listener); err != nil || l.address != "0.0.0.0:9094" || diff != "" {
		t.Errorf("%v, %s: %s", err, l.address, diff)
	}
	for text, says := range map[string]string{
		"": "NAME=HOST:PORT", "PUBLIC": "PUBLIC=0.0.0.0:9094", "A=1:2 tls": "advertise=", "A=1:2 tls=off tls=off": "twice", "A=1:2 colour=red": "colour",
		"A=1:2 advertise=x": "advertise", "A=1:2 auth=": "auth=",
	} {
		if _, err := parseListener(text); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v, want %q", text, err, says)
		}
	}
}
