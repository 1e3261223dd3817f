package httpserver

import (
	"crypto/tls"
	"log/slog"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/base/lograte"
)

// HTTP2Log logs the clients that speak only HTTP/2, because they cannot be told what is wrong. gRPC is the default of several
// OpenTelemetry SDKs.
type HTTP2Log struct {
	Logger *slog.Logger
	gate   lograte.Gate
}

// NoteHello looks at the protocols that a TLS client offers. Such a client gives up before it sends a request.
func (l *HTTP2Log) NoteHello(hello *tls.ClientHelloInfo) {
	if slices.Contains(hello.SupportedProtos, "h2") && !slices.Contains(hello.SupportedProtos, "http/1.1") {
		l.note(hello.Conn.RemoteAddr().String())
	}
}

func (l *HTTP2Log) note(address string) {
	if suppressed, ok := l.gate.Allow(time.Now(), time.Minute); ok {
		l.Logger.Warn("a client sent gRPC or HTTP/2, which this port does not serve; for OTLP, set "+
			"OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf, or use the Collector's exporter otlp_http", "client", address, "suppressed", suppressed)
	}
}
