package httpport

import (
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestTheLogNamesGRPC(t *testing.T) {
	var logged strings.Builder
	server := Server{Logger: slog.New(slog.NewTextHandler(&logged, nil))}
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
