package alerts

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// startAlertmanager returns the URL of an Alertmanager that sends each alert to the path alertmanager of the receiver.
func (s *site) startAlertmanager() string {
	dir := s.t.TempDir()
	config := filepath.Join(dir, "alertmanager.yml")
	testutil.Must(s.t, os.WriteFile(config, fmt.Appendf(nil, "route: {receiver: oncall, group_by: ['...'], group_wait: 0s, group_interval: 1s}\n"+
		"receivers: [{name: oncall, webhook_configs: [{url: %q}]}]\n", s.url+"/alertmanager"), 0o600))
	address, err := fleet.FreeAddress("127.0.0.1")
	testutil.Must(s.t, err)
	console := "http://" + s.up().HTTP + "/console/"
	p, err := fleet.Launch(exec.Command("../../.cache/integration/alertmanager/usr/bin/prometheus-alertmanager", "--config.file", config, "--storage.path", dir,
		"--web.listen-address", address, "--cluster.listen-address=", "--web.external-url", console, "--web.route-prefix=/"), filepath.Join(dir, "log"))
	if err != nil {
		s.t.Fatalf("%v: run integration/setup.sh monitoring", err)
	}
	s.t.Cleanup(func() {
		if s.t.Failed() {
			s.t.Log(p.LogTail(10))
		}
		_ = p.Kill() // it may have ended
	})
	s.eventually(func() error {
		response, err := http.Get("http://" + address + "/-/ready")
		if err == nil {
			response.Body.Close()
		}
		return err
	})
	return "http://" + address
}

// Alertmanager gets the alert of each of our messages, and must send the same body.
func TestBodyIsThatOfAlertmanager(t *testing.T) {
	t.Parallel()
	s := newSite(t, "oncall")
	s.start(1)
	alertmanager := s.startAlertmanager()
	s.log(`pay "ments" <é>`, 0)
	for i, above := range []string{"0", "5"} {
		s.chronik("saved-search save errors logs level:error --by service --notify oncall --above " + above)
		var ours, theirs map[string]any
		testutil.Must(t, json.Unmarshal([]byte(s.gets(i+1, "oncall")[i].Body), &ours))
		alerts, err := json.Marshal(ours["alerts"])
		testutil.Must(t, err)
		s.send(http.MethodPost, alertmanager+"/api/v2/alerts", string(alerts))
		testutil.Must(t, json.Unmarshal([]byte(s.gets(i+1, "alertmanager")[i].Body), &theirs))

		delete(ours, "text")
		theirs["externalURL"] = fmt.Sprint(theirs["externalURL"], "/") // it drops the slash
		if !reflect.DeepEqual(ours, theirs) || ours["status"] != []string{"firing", "resolved"}[i] {
			t.Errorf("Chronik sends\n%v\nand Alertmanager\n%v", ours, theirs)
		}
	}
}
