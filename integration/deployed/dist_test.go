//go:build deployed

package deployed

import (
	"debug/buildinfo"
	"debug/macho"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/mod/module"
	"golang.org/x/mod/zip"
)

// made returns the file of `make dist` whose name has the given suffix.
func made(t *testing.T, ending string) string {
	t.Helper()
	found, _ := filepath.Glob(inCheckout(t, "dist/chronik_*"+ending))
	if len(found) != 1 {
		t.Fatalf("dist has %d files *%s: run make dist", len(found), ending)
	}
	return found[0]
}

func madeVersion(t *testing.T) string {
	return "v" + strings.Split(filepath.Base(made(t, "amd64.deb")), "_")[1]
}

// TestDistIsReproducible builds the release again in a clone, with an empty build cache, another umask and another time
// zone.
func TestDistIsReproducible(t *testing.T) {
	if strings.HasSuffix(madeVersion(t), "+dirty") {
		t.Fatal("a clone has only what is committed: commit, and run make dist again")
	}
	t.Log(sh(t, `umask 077; git clone -q "$1" "$2/clone"; cd "$2/clone"
		TZ=Asia/Tokyo GOCACHE="$2/cache" make dist >&2
		diff "$1/dist/SHA256SUMS" dist/SHA256SUMS; cd "$1/dist"; sha256sum -c SHA256SUMS`, inCheckout(t, "."), t.TempDir()))
}

// TestDistGoInstall serves the commit as a version from a module proxy of files, with the module cache behind it.
func TestDistGoInstall(t *testing.T) {
	dir, m := t.TempDir(), module.Version{Path: "github.com/chronik-stream/chronik", Version: "v1.2.3"}
	stem := filepath.Join(dir, "proxy", m.Path, "@v", m.Version)
	sh(t, `git clone -q "$1" "$2/clone"; mkdir -p "${3%/*}"; cp "$2/clone/go.mod" "$3.mod"
		echo '{"Version": "'$4'"}' > "$3.info"; echo $4 > "${3%/*}/list"`, checkout, dir, stem, m.Version)
	archive, err := os.Create(stem + ".zip")
	must(t, err)
	must(t, zip.CreateFromDir(archive, m, filepath.Join(dir, "clone")))
	must(t, archive.Close())
	same(t, "version", sh(t, `go mod download; cd "$1"; export GOPROXY="file://$1/proxy,file://$(go env GOMODCACHE)/cache/download"
		GOSUMDB=off GOMODCACHE="$1/modules" GOBIN="$1" CGO_ENABLED=0 go install -modcacherw -trimpath $2/cmd/chronik@$3
		./chronik version`, dir, m.Path, m.Version), "chronik "+m.Version)
}

// TestDistArchive runs a node in a root that holds the archive's files and nothing else.
func TestDistArchive(t *testing.T) {
	need(t, "apt-get install mandoc", "mandoc")
	inLab(t, func(dir string) {
		sh(t, `cd "$1"; tar -xf "$2" --strip-components 1; mandoc -T lint -W warning chronik.1.gz
			for shell in bash fish; do ./chronik completion $shell | cmp - completions/chronik.$shell; done
			./chronik completion zsh | cmp - completions/_chronik; grep -q 'Apache License' LICENSE`, dir, made(t, "linux_"+runtime.GOARCH+".tar.gz"))
		built, err := buildinfo.ReadFile(filepath.Join(dir, "chronik"))
		must(t, err)
		licences, parts := sh(t, `cat "$1"/THIRD-PARTY-LICENSES`, dir), sh(t, `cat "$1"`, made(t, "linux_"+runtime.GOARCH+".cdx.json"))
		for _, m := range built.Deps {
			if name := m.Path + "@" + m.Version; !strings.Contains(licences, name) || !strings.Contains(parts, "pkg:golang/"+name) {
				t.Errorf("%s is missing among the licences or in the list of parts", name)
			}
		}
	}, func(dir string) {
		serves(t, dir, exec.Command("chroot", dir, "/chronik", "serve", "--config", "/chronik.yaml", "--watchdog", "0"))
	})
}

// TestDistForMacOS can only read the archives, because no Mac runs the tests.
func TestDistForMacOS(t *testing.T) {
	for arch, cpu := range map[string]macho.Cpu{"amd64": macho.CpuAmd64, "arm64": macho.CpuArm64} {
		dir := t.TempDir()
		sh(t, `cd "$1"; tar -xf "$2" --strip-components 1; test -x chronik -a -s LICENSE -a -s THIRD-PARTY-LICENSES`,
			dir, made(t, "darwin_"+arch+".tar.gz"))
		program, err := macho.Open(filepath.Join(dir, "chronik"))
		must(t, err)
		same(t, "CPU", program.Cpu.String(), cpu.String())
		must(t, program.Close())
	}
}

// serves starts a node, and uses it with the program in root.
func serves(t *testing.T, root string, node *exec.Cmd) {
	defer showLogs(t, root)
	must(t, start(node, filepath.Join(root, "node.log")))
	await(t, `"$1"/chronik health`, root)
	same(t, "version", sh(t, `"$1"/chronik version`, root), "chronik "+madeVersion(t))
	same(t, "records", sh(t, `cd "$1"; ./chronik topic create t >&2; echo hello | ./chronik produce t >&2; ./chronik consume t`, root), "hello")
	must(t, node.Process.Signal(os.Interrupt))
	must(t, node.Wait())
}

// TestDistImage has skopeo and umoci read the images, and runs what they find there. QEMU runs the program of each architecture.
func TestDistImage(t *testing.T) {
	need(t, "apt-get install skopeo umoci qemu-user-static", "skopeo", "umoci", "qemu-aarch64-static", "qemu-x86_64-static")
	inLab(t, func(dir string) {
		for arch, cpu := range map[string]string{"amd64": "x86_64", "arm64": "aarch64"} {
			for format, file := range map[string]string{"oci": made(t, ".oci.tar"), "docker": made(t, arch+".docker.tar")} {
				same(t, format+" "+arch, sh(t, `cd "$1"; skopeo --override-arch $2 copy -q "$3-archive:$4" oci:layout:$3-$2
					umoci unpack --image layout:$3-$2 $3-$2; qemu-$5-static $3-$2/rootfs/chronik version`, dir, arch, format, file, cpu), "chronik "+madeVersion(t))
			}
		}
	}, func(dir string) {
		bundle := filepath.Join(dir, "oci-"+runtime.GOARCH)
		var config struct {
			Process struct {
				Args []string
				User struct{ UID, GID json.Number }
			}
		}
		must(t, json.Unmarshal([]byte(sh(t, `cat "$1"/config.json`, bundle)), &config))
		root, user := filepath.Join(bundle, "rootfs"), string(config.Process.User.UID+":"+config.Process.User.GID)
		same(t, "user", user, "65532:65532")
		serves(t, root, exec.Command("chroot", append([]string{"--userspec", user, root}, config.Process.Args...)...))
	})
}

// TestDistRPM installs into a Debian root, which has the shell and useradd that the package's scripts need, though rpm does not know of them.
func TestDistRPM(t *testing.T) {
	need(t, "apt-get install rpm", "rpm")
	inLab(t, func(dir string) {
		freshDebian(t, filepath.Join(dir, "root"))
		packagesBefore(t, dir)
	}, func(dir string) {
		root := filepath.Join(dir, "root")
		in := func(script string) string { t.Helper(); return sh(t, `chroot "$1" sh -ec "$2"`, root, script) }
		sh(t, `rpm --root "$1" --nodeps --install "$2"/before.rpm; rpm --root "$1" --nodeps --verify chronik`, root, dir)
		in(`echo 'rack: a' >> /etc/chronik/chronik.yaml; systemctl enable chronik`)
		sh(t, `rpm --root "$1" --nodeps --upgrade "$2"`, root, made(t, runtime.GOARCH+".rpm"))
		same(t, "after the upgrade", in(`chronik version; tail -n 1 /etc/chronik/chronik.yaml; stat -c '%U:%G %a' /etc/chronik; systemctl is-enabled chronik`),
			"chronik "+madeVersion(t)+"\nrack: a\nroot:chronik 750\nenabled")
		sh(t, `rpm --root "$1" --erase chronik`, root)
		same(t, "left", in(`find /etc /usr -name '*chronik*'`), "/etc/chronik\n/etc/chronik/chronik.yaml.rpmsave")
	})
}

// freshDebian makes a root with systemd in it, from a copy that debootstrap makes once.
func freshDebian(t *testing.T, root string) {
	need(t, "apt-get install debootstrap", "debootstrap")
	sh(t, `if [ ! -d "$1" ]; then
			rm -rf --one-file-system "$1.new"; unshare --mount debootstrap --variant=minbase --include=systemd,dbus bookworm "$1.new"; mv "$1.new" "$1"
		fi; cp -a "$1" "$2"`, inCheckout(t, ".cache/debian"), root)
}

// packagesBefore puts before.deb and before.rpm into dir: those in the folder that $DIST_BEFORE names, or else this checkout under a lower version.
func packagesBefore(t *testing.T, dir string) {
	sh(t, `cd "$1"; [ -n "${DIST_BEFORE-}" ] || go run -C deploy/release . -version v0.0.0-0 -arch $3 -out "${DIST_BEFORE:=$2/before}"
		for format in deb rpm; do cp "$DIST_BEFORE"/chronik_*_$3.$format "$2"/before.$format; done`, checkout, dir, runtime.GOARCH)
}
