package httpserver

import (
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestTheLogNamesGRPC(t *testing.T) {
	var logged strings.Builder
	server := Server{HTTP2: &HTTP2Log{Logger: slog.New(slog.NewTextHandler(&logged, nil))}}
	web := httptest.NewServer(server.guard(http.NotFoundHandler()))
	conn, err := net.Dial("tcp", web.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Write([]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	conn.Close()
	web.Close()
	if !strings.Contains(logged.String(), "OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf") {
		t.Errorf("the log has %q", logged.String())
	}
}

func TestTheLogNamesGRPCOverTLS(t *testing.T) {
	conn, _ := net.Pipe()
	for offered, want := range map[string]bool{"": false, "h2 http/1.1": false, "h2": true, "grpc-exp h2": true} {
		var logged strings.Builder
		log := HTTP2Log{Logger: slog.New(slog.NewTextHandler(&logged, nil))}
		log.NoteHello(&tls.ClientHelloInfo{SupportedProtos: strings.Fields(offered), Conn: conn})
		if strings.Contains(logged.String(), "gRPC") != want {
			t.Errorf("for %q, the log has %q", offered, logged.String())
		}
	}
}
