//go:build deployed

package deployed

import (
	"strings"
	"testing"
)

// TestContainers runs the examples of Testcontainers against the image of `make images`. The lab has no network, so
// their dependencies are installed first.
func TestContainers(t *testing.T) {
	need(t, "apt-get install docker.io maven python3-venv", "dockerd", "docker", "mvn", "python3")
	examples, cache := inCheckout(t, "examples/testcontainers"), inCheckout(t, ".cache/testcontainers")
	inLab(t, func(dir string) {
		// Maven downloads its JUnit runner only when it runs tests, so it runs them with a tag that none has.
		sh(t, `cp -r "$2"/java "$2"/python "$1"; make -C "$4" images
			go vet -C "$2"/go .; go test -C "$2"/go -vet=off -c -o "$1"/go.test
			mvn -B -q -f "$1"/java -Dmaven.repo.local="$3"/maven test -Dgroups=absent
			python3 -m venv "$3"/venv; "$3"/venv/bin/pip install -q -r "$2"/python/requirements.txt`, dir, examples, cache, checkout)
	}, func(dir string) {
		defer showLogs(t, dir)
		startEngine(t, dir, []string{"--iptables=false"})
		// Testcontainers would pull images: to remove leftover containers, and, if this test itself runs in a
		// container, to find the engine's address.
		t.Setenv("TESTCONTAINERS_RYUK_DISABLED", "true")
		t.Setenv("TESTCONTAINERS_HOST_OVERRIDE", "localhost")
		sh(t, `docker load -i "$1"`, inCheckout(t, "bin/images.tar"))
		for _, example := range []struct{ language, command, prints string }{
			{"go", `./go.test -test.v`, "--- PASS: TestOrder"},
			{"java", `mvn -B -o -f java -Dmaven.repo.local="$2"/maven test`, "Tests run: 1, Failures: 0, Errors: 0, Skipped: 0"},
			{"python", `"$2"/venv/bin/pytest python`, "1 passed"},
		} {
			t.Run(example.language, func(t *testing.T) {
				out := sh(t, `cd "$1"; `+example.command, dir, cache)
				if !strings.Contains(out, example.prints) {
					t.Errorf("want %q in:\n%s", example.prints, out)
				}
				same(t, "containers that are left", sh(t, `docker ps -aq`), "")
			})
		}
	})
}
