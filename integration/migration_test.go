package integration

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestMigrationPage runs docs/migrating.md: MirrorMaker 2 copies a topic and a group's offsets from Apache Kafka.
func TestMigrationPage(t *testing.T) {
	if os.Getenv("CHRONIK_ALL_EXAMPLES") == "" || isReference() {
		t.Skip("it starts Kafka and MirrorMaker: run `make examples`")
	}
	text, err := os.ReadFile(filepath.Join(repoRoot, "docs", "migrating.md"))
	must(t, err)
	home := unpacked(t)
	pom := filepath.Join(repoRoot, "integration", "clients", "mirror", "pom.xml")
	home.enter(t, block{language: "sh", text: "mvn -q -B -f " + pom + ` dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$PWD/mirror"`})
	const script = "#!/bin/sh\nexec java -Xmx512m -XX:TieredStopAtLevel=1 -Dorg.slf4j.simpleLogger.defaultLogLevel=warn" +
		` -cp 'mirror/*' org.apache.kafka.connect.mirror.MirrorMaker "$@"`
	must(t, os.WriteFile(filepath.Join(string(home), "bin", "connect-mirror-maker.sh"), []byte(script), 0o700))
	ownNetwork(t)
	home.start(t, filepath.Join(repoRoot, "integration", "reference.sh")+" serve --data-dir kafka --kafka-listen 127.0.0.1:19092"+
		" --peer-listen 127.0.0.1:0 --gossip-listen 127.0.0.1:0 --http-listen 127.0.0.1:0", "ready")
	home.start(t, "make -o build run", "chronik ready")
	home.enter(t, block{"sh", `printf 'first\nsecond\nthird\n' | kcat -P -b 127.0.0.1:19092 -t orders -p 0
		bin/kafka-console-consumer.sh --bootstrap-server 127.0.0.1:19092 --topic orders --from-beginning --group billing --max-messages 3`, "third"})

	for _, found := range regexp.MustCompile("(?ms)^```sh\n(.*?)^```$").FindAllStringSubmatch(string(text), -1) {
		if command, _, own := strings.Cut(found[1], " # in a terminal of its own"); own {
			home.start(t, command, "")
		} else {
			home.enter(t, block{language: "sh", text: found[1]})
		}
		if t.Failed() {
			return
		}
	}
	home.enter(t, block{"sh", "bin/chronik consume orders | paste -s", "first\tsecond\tthird"})
	home.enter(t, block{"sh", `until bin/chronik group describe billing --json | grep '"lag": 0'; do sleep 1; done`, "lag"})
	home.enter(t, block{"sh", "until bin/chronik search orders second | grep .; do sleep 1; done", "second"})
}
