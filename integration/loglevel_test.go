package integration

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestLogLevels changes log levels on three nodes, with Chronik's command and with kafka-configs.
func TestLogLevels(t *testing.T) {
	if isReference() {
		t.Skip("the reference is one broker")
	}
	f := startCluster(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	at := f.Node(1).Kafka
	chronik := func(args, want string) {
		t.Helper()
		var out []byte
		if !eventually(ctx, 20*time.Second, func() bool {
			out, _ = exec.CommandContext(ctx, brokerBinary(t), append(strings.Fields(args), "-b", at)...).CombinedOutput()
			return strings.Contains(strings.Join(strings.Fields(string(out)), " "), want)
		}) {
			t.Fatalf("chronik %s does not say %q:\n%s", args, want, out)
		}
	}
	chronik("log level partition=debug --for 10m", "partition debug debug debug raftmeta info info info")
	chronik("topic create t --partitions 3 --replication-factor 3", "Created")
	log := func() string { return f.Node(2).LogTail(1000) }
	if !eventually(ctx, 20*time.Second, func() bool { return strings.Contains(log(), `DEBUG msg="copying a partition`) }) || strings.Contains(log(), `DEBUG msg="connection closed`) {
		t.Errorf("want debug lines of partition, and none of wire:\n%s", log())
	}
	chronik("log level txn=off --for 2s --broker 3", "txn off wire")
	chronik("log level", "txn info info info")
	chronik("log level partition=", "partition info info info")
	chronik("log level disk=debug", `there is no logger "disk"`)
	chronik("log level loud", "want LOGGER=LEVEL")

	tools := &toolbox{j: startJVM(t), addr: at}
	configs := func(args, want string) {
		t.Helper()
		if err := tools.expect(ctx, []string{want}, kafkaConfigs, strings.Fields("--entity-type broker-loggers --entity-name 2 "+args)...); err != nil {
			t.Fatal(err)
		}
	}
	configs("--alter --add-config groups=DEBUG", "Completed")
	configs("--describe", "groups=DEBUG")
	chronik("log level", "groups info debug info")
	configs("--alter --delete-config groups", "Completed")
	configs("--describe", "groups=INFO")

	at = filepath.Join(f.Node(3).DataDir, "admin.sock")
	chronik("log level warn", "LOGGER BROKER 3 backup warn broker warn")
}
