package notify

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"syscall"
	"time"
)

// requestWait bounds one request to a target.
const requestWait = 30 * time.Second

// statusError is a response other than 2xx.
type statusError struct {
	status     int
	retryAfter time.Duration
}

func (e *statusError) Error() string {
	text := fmt.Sprintf("it responds with status %d %s", e.status, http.StatusText(e.status))
	if e.status/100 == 3 {
		text += ", and redirects are not followed"
	}
	return text
}

// mayBeForBody reports whether another body may be accepted. A firewall, for one, rejects a line that looks like an attack.
func (e *statusError) mayBeForBody() bool {
	return e.status/100 == 4 && e.status != http.StatusTooManyRequests
}

// post sends one body. Its error has nothing of the request or the response, which may repeat the URL.
func (s *Service) post(ctx context.Context, t *target, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, requestWait)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, t.url, bytes.NewReader(body))
	if err != nil {
		return errors.New("its url is invalid")
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "Chronik")
	for name, values := range t.header {
		request.Header[name] = values
	}
	request.Host = t.header.Get("Host")
	dial := func(_ context.Context, network, address string) (net.Conn, error) { // the transport's context outlives the request
		if s.o.Dial != nil {
			return s.o.Dial(ctx, network, address)
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	client := http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		// Messages are rare, and an idle connection that a firewall has dropped would delay one.
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, DialContext: dial, TLSClientConfig: t.tls, TLSHandshakeTimeout: requestWait,
			DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10,
		},
	}
	response, err := client.Do(request)
	if err != nil {
		return causeOf(err)
	}
	defer response.Body.Close()
	if response.StatusCode/100 == 2 {
		return nil
	}
	return &statusError{response.StatusCode, retryAfter(response.Header.Get("Retry-After"), s.o.Now())}
}

// causeOf words the error of a request without its text, which names the host.
func causeOf(err error) error {
	var errno syscall.Errno
	var netError net.Error
	switch {
	case errors.As(err, new(*net.DNSError)):
		return errors.New("the host name in its url cannot be resolved")
	case errors.As(err, &netError) && netError.Timeout():
		return fmt.Errorf("it does not respond within %v", requestWait)
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return errors.New("its TLS certificate has expired, is for another host, or has an unknown issuer; see tls-ca")
	case errors.Is(err, http.ErrSchemeMismatch), errors.As(err, new(tls.RecordHeaderError)):
		return errors.New("its url has https, but the server does not use TLS")
	case errors.As(err, &errno):
		return fmt.Errorf("the connection failed: %w", errno)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("it closed the connection without a response")
	}
	return errors.New("the request failed before a valid response; check the url, the TLS settings and the proxy")
}

// retryAfter reads the header in both of its forms. It returns 0 or less if there is none.
func retryAfter(header string, now time.Time) time.Duration {
	if seconds, err := strconv.ParseUint(header, 10, 32); err == nil {
		return time.Duration(seconds) * time.Second
	}
	if at, err := http.ParseTime(header); err == nil {
		return at.Sub(now)
	}
	return 0
}
