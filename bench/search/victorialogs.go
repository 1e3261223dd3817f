package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"syscall"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// startVictoriaLogs runs the binary that --victorialogs names, with its defaults and a stream for each pod.
func (b *bench) startVictoriaLogs(ctx context.Context, lines *peerLines) (*contender, error) {
	dir, dirErr := os.MkdirTemp(b.dir, "victorialogs-")
	address, err := fleet.FreeAddress("127.0.0.1")
	if err := errors.Join(dirErr, err); err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, b.Peers.VictoriaLogs, "-storageDataPath", dir, "-httpListenAddr", address, "-retentionPeriod", "100y")
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	s := &contender{logServer: &logServer{url: "http://" + address, dataDir: dir, pid: cmd.Process.Pid}}
	s.close = func() error { return errors.Join(cmd.Process.Signal(syscall.SIGTERM), cmd.Wait(), os.RemoveAll(dir)) }
	s.load = func(ctx context.Context, bulk []byte) error {
		return s.post(ctx, "/insert/elasticsearch/_bulk?_time_field=@timestamp&_msg_field="+url.QueryEscape(lines.messageField)+
			"&_stream_fields="+lines.podField, bulk)
	}
	s.ask = func(ctx context.Context, r peerRequest) (string, error) {
		text, err := s.call(ctx, http.MethodGet, "/select/logsql/query?query="+url.QueryEscape(r.logsQL), nil)
		return numberAfter(text, `{"n":"`), err
	}
	s.settle = func(ctx context.Context, want int) error {
		ctx, cancel := context.WithTimeout(ctx, logsTimeout)
		defer cancel()
		return fleet.Eventually(ctx, func() error {
			flushErr := s.post(ctx, "/internal/force_flush", nil)
			count, err := s.ask(ctx, peerRequest{logsQL: "* | stats count() n"})
			if err == nil && count != fmt.Sprint(want) {
				err = fmt.Errorf("it has %s of %d lines", count, want)
			}
			return errors.Join(flushErr, err)
		})
	}
	starting, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := s.settle(starting, 0); err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}
