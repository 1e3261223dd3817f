package console

import (
	"mime"
	"net/http"

	"github.com/chronik-stream/chronik/internal/base/httpconn"
)

// policy lets a page load its own files and call its own origin. It allows no inline script or style, and no HTML
// made of strings.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

func restrictBrowser(h http.Header) {
	h.Set("Content-Security-Policy", policy)
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Referrer-Policy", "same-origin") // URLs hold queries
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
}

// checkHost prevents DNS rebinding, in which a foreign page has its own name resolve to this node and so becomes the
// same origin. With TLS the browser has checked the name against this node's certificate.
func (c *Console) checkHost(r *http.Request) error {
	host, foreign := httpconn.ForeignHost(r, c.o.Hosts)
	if !foreign || c.o.Encrypted(r) {
		return nil
	}
	return refuse(http.StatusForbidden,
		"the console is not served under the name %.255q: use an IP address, or add the name with --console-host", host)
}

var crossOrigin http.CrossOriginProtection

// checkOrigin rejects the requests of other pages. The cookie's SameSite does not: to a browser, all ports of a host
// are one site.
func checkOrigin(r *http.Request) error {
	site := r.Header.Get("Sec-Fetch-Site")
	if site != "" && site != "same-origin" && site != "none" || crossOrigin.Check(r) != nil {
		return refuse(http.StatusForbidden, "cross-origin requests are not allowed")
	}
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		return nil
	}
	// No form can send this type, and a script of another origin has to ask first, which this node never grants.
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != "application/json" {
		return refuse(http.StatusUnsupportedMediaType, "the Content-Type must be application/json")
	}
	return nil
}
