package cli

import (
	"strings"
	"testing"
)

func TestUnreadVariables(t *testing.T) {
	var c cli
	app := newParser(&c, nil, nil).Model
	environment := []string{
		"CHRONIK_DATA_DIR=/data", "CHRONIK_SERVICE_HOST=10.0.0.1", "CHRONIK_SERVICE_PORT=9092", "CHRONIK_SERVICE_PORT_KAFKA=9092",
		"CHRONIK_PORT=tcp://10.0.0.1:9092", "CHRONIK_PORT_9092_TCP=tcp://10.0.0.1:9092", "CHRONIK_PORT_9092_TCP_PROTO=tcp",
		"CHRONIK_PORT_9092_TCP_PORT=9092", "CHRONIK_PORT_9092_TCP_ADDR=10.0.0.1", "CHRONIK_HEADLESS_SERVICE_HOST=10.0.0.2", "HOME=/root",
	}
	if got := unknownVariables(app, environment, true); len(got) > 0 {
		t.Errorf("warnings of what Kubernetes sets: %q", got)
	}
	for name, says := range map[string]string{
		"CHRONIK_DATADIR": "did you mean CHRONIK_DATA_DIR?", "CHRONIK_BOOTSTRAP_SERVERS": "did you mean CHRONIK_BOOTSTRAP_SERVER?",
		"chronik_data_dir": "did you mean CHRONIK_DATA_DIR?", "CHRONIK_NUM_PARTITIONS": "--set num.partitions=", "CHRONIK_KAFKA_LISTNE": "did you mean CHRONIK_KAFKA_LISTEN?",
	} {
		if got := unknownVariables(app, []string{name + "=secret"}, false); len(got) != 1 || !strings.HasSuffix(strings.TrimSuffix(got[0], "…, in CHRONIK_SET, or below set: in the file"), says) || strings.Contains(got[0], "secret") {
			t.Errorf("%s: %q, want %q", name, got, says)
		}
	}
	if all, near := unknownVariables(app, []string{"CHRONIK_BIN=x"}, true), unknownVariables(app, []string{"CHRONIK_BIN=x"}, false); len(all) != 1 || len(near) != 0 {
		t.Errorf("a variable that resembles none: %q, %q", all, near)
	}
}
