package backup

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

const (
	root      = "../.."
	accessKey = "chronik-test"
	secretKey = "a secret of the test"
)

// eachStore runs a test with the location of a new store of each kind.
func eachStore(t *testing.T, test func(t *testing.T, location string)) {
	t.Run("directory", func(t *testing.T) { test(t, filepath.Join(t.TempDir(), "store")) })
	for name, start := range map[string]func(*testing.T) string{"seaweedfs": startSeaweedFS, "rclone": startRclone} {
		t.Run(name, func(t *testing.T) {
			testutil.SkipUnlessFull(t, "bucket-test")
			t.Setenv("AWS_ACCESS_KEY_ID", accessKey)
			t.Setenv("AWS_SECRET_ACCESS_KEY", secretKey)
			address := start(t)
			createBucket(t, address)
			test(t, "s3://backups/a/prefix?endpoint=http://"+address)
		})
	}
}

// program installs both servers from conda-forge, unless $CHRONIK_S3_SERVERS is an environment that has them.
func program(t *testing.T, name string) string {
	prefix := os.Getenv("CHRONIK_S3_SERVERS")
	if prefix == "" {
		prefix, _ = filepath.Abs(filepath.Join(root, ".cache", "s3-servers"))
	}
	if _, err := os.Stat(prefix); err != nil {
		out, err := exec.Command("micromamba", "create", "-y", "-q", "-p", prefix, "-c", "conda-forge", "seaweedfs", "rclone").CombinedOutput()
		if err != nil {
			t.Fatalf("micromamba: %v\n%s", err, out)
		}
	}
	return filepath.Join(prefix, "bin", name)
}

func freePort(t *testing.T) string {
	address, err := fleet.FreeAddress("127.0.0.1")
	testutil.Must(t, err)
	_, port, _ := net.SplitHostPort(address)
	return port
}

func launch(t *testing.T, dir string, command ...string) {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "HOME="+cmd.Dir, "AWS_EC2_METADATA_DISABLED=true")
	server, err := fleet.Launch(cmd, filepath.Join(t.TempDir(), "log"))
	testutil.Must(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(server.LogTail(10))
		}
		testutil.Must(t, server.Kill())
	})
}

func startSeaweedFS(t *testing.T) string { return startSeaweedFSIn(t, t.TempDir()) }

// startDistantSeaweedFS simulates a store on other machines: it does not use the node's disk, and gets only idle CPU.
func startDistantSeaweedFS(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "chronik-store")
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, os.RemoveAll(dir)) })
	return startSeaweedFSIn(t, dir, "chrt", "--idle", "0")
}

func startSeaweedFSIn(t *testing.T, dir string, wrapper ...string) string {
	port := freePort(t)
	args := []string{
		program(t, "weed"), "server", "-s3", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-s3.port.iceberg=0",
		"-master.volumeSizeLimitMB=256", "-volume.max=20", "-s3.port=" + port, "-s3.port.grpc=" + freePort(t),
	}
	for _, part := range []string{"master", "volume", "filer"} {
		args = append(args, fmt.Sprintf("-%s.port=%s", part, freePort(t)), fmt.Sprintf("-%s.port.grpc=%s", part, freePort(t)))
	}
	launch(t, dir, append(wrapper, args...)...)
	return "127.0.0.1:" + port
}

func startRclone(t *testing.T) string {
	address := "127.0.0.1:" + freePort(t)
	launch(t, t.TempDir(), program(t, "rclone"), "serve", "s3", ".", "--addr", address, "--auth-key", accessKey+","+secretKey)
	return address
}

// createBucket returns when the server can store objects.
func createBucket(t *testing.T, address string) {
	client, err := minio.New(address, &minio.Options{
		Creds: credentials.NewStaticV4(accessKey, secretKey, ""), Region: "us-east-1", MaxRetries: 1, Transport: &http.Transport{},
	})
	testutil.Must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	testutil.Must(t, fleet.Eventually(ctx, func() error {
		_ = client.MakeBucket(ctx, "backups", minio.MakeBucketOptions{}) // it may exist by now
		_, err := client.PutObject(ctx, "backups", "unrelated", strings.NewReader("x"), 1, minio.PutObjectOptions{DisableContentSha256: true})
		return err
	}))
}
