package groups

import (
	"flag"
	"os"
	"testing"
)

// TestMain runs more checks than rapid's default, unless the command line sets a number.
func TestMain(m *testing.M) {
	flag.Parse()
	room := map[string]string{"rapid.checks": "3000", "rapid.steps": "80"}
	if testing.Short() {
		room["rapid.checks"] = "300"
	}
	flag.Visit(func(f *flag.Flag) { delete(room, f.Name) })
	for name, value := range room {
		if err := flag.Set(name, value); err != nil {
			panic(err)
		}
	}
	os.Exit(m.Run())
}
