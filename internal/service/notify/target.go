package notify

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/chronik-stream/chronik/internal/base/textfile"
	"github.com/chronik-stream/chronik/internal/base/tlsport"
	"github.com/chronik-stream/chronik/internal/base/units"
	"github.com/chronik-stream/chronik/raftmeta"
)

const defaultRepeat = 4 * time.Hour

// targetFile is NAME.yaml in the directory of targets.
type targetFile struct {
	URL        string            `yaml:"url"`
	Headers    map[string]string `yaml:"headers"`
	TLSCA      string            `yaml:"tls-ca"`
	TLSCert    string            `yaml:"tls-cert"`
	TLSKey     string            `yaml:"tls-key"`
	Tenants    []string          `yaml:"tenants"`
	Problems   string            `yaml:"cluster-problems"`
	Heartbeat  string            `yaml:"heartbeat"`
	Repeat     string            `yaml:"repeat"`
	ConsoleURL string            `yaml:"console-url"`
}

// The values of cluster-problems.
const (
	allProblems = "all"
	onlyErrors  = "errors"
)

// target is a receiver of messages. It is immutable.
type target struct {
	name       string
	url        string
	header     http.Header
	tls        *tls.Config
	tenants    []string
	problems   string
	heartbeat  time.Duration
	repeat     time.Duration
	consoleURL string
}

// targets is what a node has read in its directory.
type targets struct {
	node    int32
	byName  map[string]*target
	invalid map[string]error // by name
	err     error            // why there are none
}

var (
	targetName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$`)
	lineNumber = regexp.MustCompile(`line \d+: `)
)

// reload reads the files again.
func (s *Service) reload() {
	s.reloading.Lock()
	defer s.reloading.Unlock()
	next := readTargets(s.o.NodeID, s.o.Dir)
	s.mu.Lock()
	before := s.targets.faults()
	s.targets = next
	s.mu.Unlock()
	for name, fault := range next.faults() {
		if before[name] != fault && s.o.Dir != "" {
			s.o.Logger.Warn("cannot use a notification target", "err", fault)
		}
	}
}

func readTargets(node int32, dir string) targets {
	all := targets{node: node, byName: map[string]*target{}, invalid: map[string]error{}}
	if dir == "" {
		all.err = errors.New("it was started without --notify-targets")
		return all
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		all.err = fmt.Errorf("it cannot read the directory of --notify-targets: %w", withoutPath(err))
	}
	for _, entry := range entries {
		file := entry.Name()
		name := strings.TrimSuffix(file, filepath.Ext(file))
		extension := strings.ToLower(filepath.Ext(file))
		if strings.HasPrefix(file, ".") || extension != ".yaml" && extension != ".yml" { // of an editor or Kubernetes, or a certificate
			continue
		}
		t, err := readTarget(dir, file)
		if _, twice := all.byName[name]; twice {
			err = fmt.Errorf("there is also %s.yaml: remove one of them", name)
		}
		if !targetName.MatchString(name) {
			err = errors.New("the name of a target has up to 100 letters, digits, '.', '_' and '-'")
		}
		if err != nil {
			delete(all.byName, name)
			all.invalid[name] = fmt.Errorf("%s: %w", file, err)
			continue
		}
		t.name = name
		all.byName[name] = t
	}
	// A directory without any entry awaits its first target. That of a missing Kubernetes Secret has hidden ones.
	if len(entries) > 0 && len(all.byName)+len(all.invalid) == 0 {
		all.err = errors.New("the directory of --notify-targets has no file named NAME.yaml")
	}
	return all
}

// withoutPath removes a path, which may be a misplaced secret, from an error.
func withoutPath(err error) error {
	if pathError, ok := errors.AsType[*fs.PathError](err); ok {
		return pathError.Err
	}
	return err
}

// readTarget returns errors that repeat nothing of the file.
func readTarget(dir, file string) (*target, error) {
	text, err := textfile.ReadRegular(filepath.Join(dir, file))
	if err != nil {
		return nil, withoutPath(err)
	}
	f := targetFile{Tenants: []string{""}}
	if err := textfile.DecodeYAML(text, &f); err != nil {
		return nil, fmt.Errorf("%sinvalid YAML, or an unknown key; the keys are url, headers (a map), tenants (a list), "+
			"cluster-problems, heartbeat, repeat, console-url, tls-ca, tls-cert and tls-key", lineNumber.FindString(err.Error()))
	}
	if err := f.check(); err != nil {
		return nil, err
	}
	t := &target{url: f.URL, header: http.Header{}, tenants: f.Tenants, problems: f.Problems, consoleURL: f.ConsoleURL}
	for name, value := range f.Headers {
		t.header.Set(name, value)
	}
	t.heartbeat, err = interval("heartbeat", f.Heartbeat, 10*time.Second)
	if err != nil {
		return nil, err
	}
	t.repeat, err = interval("repeat", f.Repeat, time.Minute)
	if err != nil {
		return nil, err
	}
	read := func(path string) ([]byte, error) {
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		text, err := textfile.ReadRegular(path)
		return text, withoutPath(err)
	}
	t.tls, err = tlsport.Client(read, cmp.Or(f.TLSCA, tlsport.SystemCAs), f.TLSCert, f.TLSKey)
	return t, err
}

func (f *targetFile) check() error {
	for name, value := range f.Headers {
		if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			return errors.New("a header has a character that HTTP does not allow, such as a line break")
		}
	}
	switch {
	case !isWebURL(f.URL):
		return errors.New("it needs the line `url: https://HOST/PATH`, or with http")
	case f.ConsoleURL != "" && (!isWebURL(f.ConsoleURL) || strings.ContainsAny(f.ConsoleURL, "<>|?#@ ")):
		return errors.New("console-url must be the address of a node's HTTP port, such as https://chronik.example.org")
	case (f.TLSCert == "") != (f.TLSKey == ""):
		return errors.New("a client certificate needs tls-cert and tls-key")
	case f.Problems != "" && f.Problems != allProblems && f.Problems != onlyErrors:
		return errors.New("cluster-problems must be all or errors")
	case len(f.Tenants) == 0:
		return errors.New(`tenants is empty: list a tenant, or remove the key for the default tenant`)
	case slices.ContainsFunc(f.Tenants, func(name string) bool { return name != "" && !raftmeta.ValidTenantName(name) }):
		return errors.New(`tenants must be a list of names, in which "" is the default tenant`)
	}
	return nil
}

func isWebURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != ""
}

// interval returns 0 for an empty text.
func interval(key, text string, least time.Duration) (time.Duration, error) {
	d, err := units.Duration(text)
	if text != "" && (err != nil || d < least) {
		return 0, fmt.Errorf("%s must be a duration such as 5m, and at least %v", key, least)
	}
	return d, nil
}

// find returns a target that a tenant may use. Its error does not tell a tenant which targets others have.
func (all targets) find(tenant, name string) (*target, error) {
	t := all.byName[name]
	switch {
	case t != nil && slices.Contains(t.tenants, tenant):
		return t, nil
	case t != nil && tenant == "":
		return nil, fmt.Errorf(`target %s is for other tenants: add "" to the tenants in its file`, name)
	case tenant != "":
		return nil, fmt.Errorf("node %d has no target %.100q for this tenant: ask the operator of the cluster for one", all.node, name)
	}
	return nil, all.whyMissing(name)
}

func (all targets) whyMissing(name string) error {
	if why := cmp.Or(all.err, all.invalid[name]); why != nil {
		return fmt.Errorf("node %d has no target %.100q: %w", all.node, name, why)
	}
	return fmt.Errorf("node %d has no target %.100q: write `url: ADDRESS` into NAME.yaml in the directory of --notify-targets, on every node", all.node, name)
}

// faults says what is wrong with each file, and under the name "" with the directory.
func (all targets) faults() map[string]string {
	faults := map[string]string{}
	for name, err := range all.invalid {
		faults[name] = err.Error()
	}
	if all.err != nil {
		faults[""] = fmt.Sprintf("node %d has no targets: %v", all.node, all.err)
	}
	return faults
}

func (all targets) repeatOf(name string) time.Duration {
	if t := all.byName[name]; t != nil && t.repeat > 0 {
		return t.repeat
	}
	return defaultRepeat
}

func (s *Service) currentTargets() targets {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.targets
}

// Targets returns the names of the targets that a tenant may use, in order.
func (s *Service) Targets(tenant string) []string {
	s.reload()
	all, names := s.currentTargets(), []string{}
	for _, name := range slices.Sorted(maps.Keys(all.byName)) {
		if slices.Contains(all.byName[name].tenants, tenant) {
			names = append(names, name)
		}
	}
	return names
}

// CheckTarget fails unless this node has a target that a tenant may use.
func (s *Service) CheckTarget(tenant, name string) error {
	s.reload()
	_, err := s.currentTargets().find(tenant, name)
	return err
}
