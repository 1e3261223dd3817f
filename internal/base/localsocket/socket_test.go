package localsocket

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSocket(t *testing.T) {
	for name, dir := range map[string]string{"short": t.TempDir(), "long": filepath.Join(t.TempDir(), strings.Repeat("long", 40))} {
		if err := os.MkdirAll(dir, 0o750); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, "admin.sock")
		if err := os.WriteFile(path, nil, 0o600); err != nil { // of a process that was killed
			t.Fatal(err)
		}
		ln, err := Listen(path)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v %v", name, info, err)
		}
		conn, err := Dial(t.Context(), path)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		served, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		_, _ = served.Write([]byte("hello"))
		_ = served.Close()
		if got, err := io.ReadAll(conn); err != nil || string(got) != "hello" {
			t.Errorf("%s: %q %v", name, got, err)
		}
		_ = conn.Close()
		if err := ln.Close(); err != nil {
			t.Error(err)
		}
		if _, err := os.Stat(path); !os.IsNotExist(err) {
			t.Errorf("%s: the socket is still there: %v", name, err)
		}
	}
}
