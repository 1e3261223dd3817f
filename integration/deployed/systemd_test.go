//go:build deployed

package deployed

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"
)

// machine is a Debian root in which systemd-nspawn has booted systemd.
type machine struct {
	host
	t    *testing.T
	init string // the id of its process 1
}

func prepareMachines(t *testing.T, dir string, count host) {
	need(t, "apt-get install systemd-container", "systemd-nspawn")
	for h := range count {
		root := filepath.Join(dir, h.name())
		freshDebian(t, root)
		sh(t, `cp "$1" "$2"/new.deb; : > "$2"/etc/machine-id`, made(t, runtime.GOARCH+".deb"), root)
	}
}

// boot gives the machine a new cgroup below that of the test: because there may be no systemd outside to do that.
func boot(t *testing.T, dir string, h host) machine {
	must(t, h.plug())
	group, err := os.Open(sh(t, `mkdir -p /run/cgroup; mountpoint -q /run/cgroup || { mount -t cgroup2 none /run/cgroup; mount --bind /run/cgroup /sys/fs/cgroup; }
		mktemp -d /run/cgroup/chronik-test.XXXXXX`))
	must(t, err)
	defer group.Close()
	must(t, group.Chmod(0o755))
	root := filepath.Join(dir, h.name())
	cmd := exec.Command("systemd-nspawn", "--boot", "--directory", root, "--register=no", "--keep-unit", "--link-journal=no", "--resolv-conf=off",
		"--network-namespace-path", h.netns())
	cmd.SysProcAttr = &syscall.SysProcAttr{UseCgroupFD: true, CgroupFD: int(group.Fd())}
	must(t, start(cmd, root+".log"))
	m := machine{host: h, t: t}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(try(`tail -n 5 "$1".log; nsenter --all --target $2 journalctl -u chronik -n 40`, root, m.init))
		}
		await(t, `echo 1 > $1/cgroup.kill; find $1 -type d -delete`, group.Name())
	})
	m.init = await(t, `read -r pid < $1/payload/init.scope/cgroup.procs; nsenter --all --target $pid systemctl -q is-active multi-user.target; echo $pid`, group.Name())
	return m
}

const onMachine = `timeout 5m nsenter --all --target $1 env -i PATH=/usr/sbin:/usr/bin sh -ec "$2"`

func (m machine) sh(script string) string {
	m.t.Helper()
	return sh(m.t, onMachine, m.init, script)
}

func (m machine) await(script string) {
	m.t.Helper()
	await(m.t, onMachine, m.init, script)
}

// unit is a property of chronik.service.
func (m machine) unit(property string) string {
	m.t.Helper()
	return m.sh("systemctl show chronik --value -p " + property)
}

func TestDistDeb(t *testing.T) {
	inLab(t, func(dir string) {
		prepareMachines(t, dir, 1)
		packagesBefore(t, filepath.Join(dir, host(0).name()))
	}, func(dir string) {
		m := boot(t, dir, 0)
		m.sh(`apt-get install -y /before.deb`)
		same(t, "after the installation", m.unit("ActiveState")+" "+m.unit("UnitFileState"), "inactive disabled")
		// Nothing waits between these: the start returns when clients are served.
		m.sh(`echo 'rack: a' >> /etc/chronik/chronik.yaml; systemctl enable --now chronik; chronik health
			chronik topic create t -c search.enable=true; echo '{"say":"hello"}' | chronik produce t`)
		pid := m.unit("MainPID")
		same(t, "the process", m.sh(`echo $(stat -c %U /proc/`+pid+`; grep -E '^(CapBnd|NoNewPrivs):' /proc/`+pid+`/status; findmnt -N `+pid+` -no OPTIONS / | cut -c -2)`),
			"chronik CapBnd: 0000000000000000 NoNewPrivs: 1 ro")

		m.sh(`apt-get install -y /new.deb`)
		same(t, "the process after the upgrade", m.unit("MainPID"), pid)
		same(t, "the configuration", m.sh(`tail -n 1 /etc/chronik/chronik.yaml; stat -c '%U:%G %a' /etc/chronik`), "rack: a\nroot:chronik 750")
		same(t, "complaints about the unit", m.sh(`systemd-analyze verify --man=no chronik.service 2>&1`), "")
		t.Log(m.sh(`systemd-analyze security --threshold=20 chronik > /tmp/report; tail -n 1 /tmp/report`))
		m.sh(`systemctl restart chronik`)
		same(t, "what runs", m.sh(`/proc/`+m.unit("MainPID")+`/exe version`), "chronik "+madeVersion(t))
		same(t, "records", m.sh(`chronik consume t`), `{"say":"hello"}`)
		m.await(`chronik search t hello | grep say`)
		same(t, "warnings", m.sh(`journalctl -u chronik | grep -E 'not permitted|read-only|watchdog' || true`), "")

		m.sh(`kill -STOP ` + m.unit("MainPID")) // the watchdog kills it, and systemd starts another
		m.await(`chronik health`)
		same(t, "restarts after a hang", m.unit("NRestarts"), "1")

		m.sh(`echo 'wrong: 1' >> /etc/chronik/chronik.yaml; ! systemctl restart chronik`)
		same(t, "with a wrong configuration", m.unit("ActiveState"), "failed")
		m.sh(`sed -i '$d' /etc/chronik/chronik.yaml; systemctl start chronik`)

		m.sh(`apt-get purge -y chronik; test ! -e /proc/` + m.unit("MainPID") + `; test -s /var/lib/chronik/meta.properties`)
		same(t, "left", m.sh(`find /etc /usr /var/lib -name '*chronik*' -prune`), "/var/lib/chronik")
	})
}

// bootCluster starts three nodes with the sample's lines for a cluster. It runs script on each before the first start, which must
// not wait for the others.
func bootCluster(t *testing.T, dir, script string) (machines []machine, brokers []string) {
	key := sh(t, `head -c 32 /dev/urandom | base64`)
	for h := range host(3) {
		m := boot(t, dir, h)
		m.sh(fmt.Sprintf(`dpkg -i /new.deb
			sed -i -E 's/^#(\w)/\1/; s|KEY|%s|; /advertise/s/n1/n%d/; s/n(.).example.org/10.77.1.\1/g' /etc/chronik/chronik.yaml
			%s
			systemctl start chronik`, key, h+1, script))
		machines = append(machines, m)
		brokers = append(brokers, h.ip()+":9092")
	}
	return machines, brokers
}

func TestDistRollsUnderSystemd(t *testing.T) {
	inLab(t, func(dir string) { prepareMachines(t, dir, 3) }, func(dir string) {
		machines, brokers := bootCluster(t, dir, "")
		each := func(script string) {
			t.Helper()
			for _, m := range machines {
				m.sh(script)
			}
		}
		whole := func() { t.Helper(); machines[0].await(`chronik status --check`) }
		const finish = `while systemctl list-jobs | grep -q chronik; do sleep 0.5; done`
		whole()

		holdToTheBar(t, "systemctl restart, one after the other", brokers, func() { each(`systemctl restart chronik`); whole() })
		holdToTheBar(t, "systemctl restart, all at once", brokers, func() { each(`systemctl restart --no-block chronik`); each(finish); whole() })

		// With this timeout, systemd kills a node that waits for its shutdown permit unless the node has asked for more
		// time.
		each(`cd /etc/systemd/system; mkdir chronik.service.d; printf '[Service]\nTimeoutStopSec=10\n' > chronik.service.d/test.conf; systemctl daemon-reload`)
		timeStopOfAll(t, 2*time.Minute, func() { each(`systemctl stop --no-block chronik`); each(finish) })
		for _, m := range machines {
			same(t, "failures", m.sh(`journalctl -u chronik | grep 'Failed with result' || true`), "")
			same(t, "starts", m.sh(`journalctl -u chronik | grep -c 'chronik ready'`), fmt.Sprint(1+2**rounds))
		}
		each(`systemctl start --no-block chronik`)
		whole()
	})
}
