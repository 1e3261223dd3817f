package tlsport

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testca"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

func TestACRLAppliesOrIsReported(t *testing.T) {
	ca := testca.Authority(t, "ca")
	leaked := ca.Node(t)
	bundle := string(ca.BundleRevoking(t, leaked))
	at := strings.Index(bundle, "-----BEGIN X509 CRL")
	cert, crl := bundle[:at], bundle[at:]
	block, _ := pem.Decode([]byte(crl))
	o := testOptions(t, io.Discard)
	o.ClientCA = filepath.Join(t.TempDir(), "ca.pem")
	replace(t, &o, ca, "node", time.Now().Add(time.Hour))
	write := func(text string) { testutil.Must(t, os.WriteFile(o.ClientCA, []byte(text), 0o600)) }
	write("# a comment\r\n" + cert)
	p, err := Open(o)
	testutil.Must(t, err)
	var none [sha256.Size]byte
	for name, text := range map[string]string{
		"indented":          cert + "  " + strings.ReplaceAll(crl, "\n", "\n  "),
		"no END line":       cert + crl[:strings.Index(crl, "-----END")],
		"no BEGIN line":     cert + crl[strings.Index(crl, "\n"):],
		"DER":               cert + string(block.Bytes),
		"UTF-16":            cert + strings.Join(strings.Split(crl, ""), "\x00"),
		"no newline before": cert + strings.TrimSpace(cert) + crl,
	} {
		write(text)
		if p.Look(none) == none {
			t.Errorf("%s: no error", name)
		}
	}

	distrusts := p.Distrusts([]*x509.Certificate{leaked.Certificate})
	if distrusts() {
		t.Fatal("the certificate is not trusted at first")
	}
	write(bundle)
	ca.Node(t).Write(t, filepath.Join(t.TempDir(), "other.pem"), o.Key)
	if p.Look(none) == none || !distrusts() {
		t.Error("with a key that does not match, there is no error, or the CRL does not apply")
	}
}
