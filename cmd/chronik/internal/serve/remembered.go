package serve

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/platform"
	"github.com/chronik-stream/chronik/internal/base/trailer"
	"github.com/chronik-stream/chronik/internal/base/units"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// rememberedFile, in the data directory, holds the settings that protected the node's data when it last became ready: those of
// config.Protections, and its listeners. A start that omits one keeps it and warns. Refusing to start would be as safe, but
// under a service manager it would turn a forgotten flag into an outage.
const rememberedFile = "remembered.yaml"

const lastStart = "the last start"

// The keys of rememberedFile that hold the platform.Origin of the directory in which it was written.
const (
	inodeKey = "directory.inode"
	birthKey = "directory.birth"
)

// dependents lists the settings that are unset with another, because they are an error without it.
var dependents = map[string][]string{
	"tls-cert":      {"tls-key", "tls-client-ca", "kafka-tls", "http-tls"},
	"peer-tls-cert": {"peer-tls-key", "peer-tls-ca"},
}

// keepRemembered adds the remembered settings that no source gives and that --unset does not name.
func (r *resolution) keepRemembered() error {
	dataDir := cmp.Or(r.value("data-dir"), r.setting("data-dir", "", "").flag.Default)
	before, err := readRemembered(dataDir)
	if err != nil {
		return err
	}
	r.copied = platform.OriginOf(dataDir).IsCopyOf(platform.Origin{Inode: before[inodeKey], Birth: before[birthKey]})
	if r.copied && before["audit-log"] != "" { // the file is the original's
		before["audit-log"] = "stderr"
	}
	given := r.values()
	unset, err := r.unsetNames(before, given)
	if err != nil {
		return err
	}
	for _, p := range config.Protections {
		_, isGiven := p.In(given)
		earlier, _ := p.In(before)
		switch {
		case isGiven:
		case unset[p.Name] && p.Scope == config.Shared: // as an explicit value, or the node would take that of the others
			r.settings = append(r.settings, r.setting(p.Name, p.Default, "--unset"))
			r.unset = append(r.unset, p.Name)
		case !unset[p.Name] && p.ExceedsDefault(earlier):
			r.keep(r.setting(p.Name, earlier, lastStart))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if strings.HasPrefix(name, "listener.") && !unset[name] {
			r.keepListener(name, before[name])
		}
	}
	for i, s := range r.settings {
		if l, err := parseListener(s.value); s.flag.Name == "listener" && unset[s.name()] && err == nil && l.Security.KafkaAuth == "" {
			r.settings[i].value += " auth=optional" // explicit, like the shared settings above
		}
	}
	return nil
}

func (r *resolution) keep(s setting) {
	r.settings = append(slices.DeleteFunc(r.settings, s.replaces), s)
	r.kept = append(r.kept, s)
}

// unsetNames returns what the node must not keep.
func (r *resolution) unsetNames(before, given map[string]string) (map[string]bool, error) {
	var names []string
	for _, s := range r.settings {
		if s.flag.Name != "unset" {
			continue
		}
		name := strings.TrimPrefix(strings.TrimSpace(s.value), "--")
		p, known := config.ProtectionOf(name)
		if known && name != config.HTTPAuth {
			name = p.Name
		} else if name == "gossip-key" { // the node remembers only that it had one
			r.removesGossipKey = true
		} else if !strings.HasPrefix(name, "listener.") {
			return nil, fmt.Errorf("%s: --unset %s: the node remembers no setting of that name", s.source, name)
		}
		names = append(names, name)
	}
	if given["kafka-tls"] == "off" { // turning TLS off needs no second flag, unless the certificate is there for HTTPS
		names = append(names, "tls-client-ca")
		if before["kafka-tls"] != "off" && cmp.Or(given["http-tls"], before["http-tls"]) != config.Required {
			names = append(names, "tls-cert")
		}
	}
	unset := map[string]bool{}
	for _, name := range names {
		unset[name] = true
		for _, dependent := range dependents[name] {
			unset[dependent] = true
		}
	}
	return unset, nil
}

// keepListener gives a listener the restrictions that it had. A listener that is omitted stays closed, unless it is the only
// reason why the HTTP port requires authentication.
func (r *resolution) keepListener(name, before string) {
	text := r.value(name)
	if text == "" {
		if requiresLogin(before) && !r.requiresLogin() {
			r.keep(r.setting(name, before, lastStart))
		}
		return
	}
	kept := text
	for _, word := range strings.Fields(before)[1:] {
		option, value, _ := strings.Cut(word, "=")
		restricts := value == config.Required || slices.Contains([]string{"client-ca", "mechanisms", "tenant"}, option)
		isGiven := slices.ContainsFunc(strings.Fields(text)[1:], func(w string) bool { return strings.HasPrefix(w, option+"=") })
		if restricts && !isGiven {
			kept += " " + word
		}
	}
	if kept != text {
		r.keep(r.setting(name, kept, lastStart))
	}
}

func (r *resolution) requiresLogin() bool {
	return r.value(config.KafkaAuth) == config.Required ||
		slices.ContainsFunc(r.settings, func(s setting) bool { return s.flag.Name == "listener" && requiresLogin(s.value) })
}

func requiresLogin(listener string) bool {
	l, err := parseListener(listener)
	return err == nil && (l.Security.KafkaAuth == config.Required || l.Security.ClientCert == config.Required)
}

func (r *resolution) keptNames() (names []string) {
	for _, s := range r.kept {
		names = append(names, s.name())
	}
	return names
}

func readRemembered(dataDir string) (values map[string]string, err error) {
	path := filepath.Join(dataDir, rememberedFile)
	data, err := os.ReadFile(path)
	if _, unusable := os.ReadDir(dataDir); errors.Is(err, fs.ErrNotExist) || (err != nil && unusable != nil) { // the node reports the latter
		return nil, nil
	}
	summed := false
	if err == nil {
		data, summed, err = trailer.Comment.Verify(data)
	}
	if err == nil && !summed {
		err = trailer.ErrMismatch
	}
	if err == nil {
		err = yaml.Unmarshal(data, &values)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w. What to do: check that this start has all settings for authentication, TLS, retention "+
			"and object stores, and then delete the file", path, err)
	}
	return values, nil
}

// remember writes rememberedFile. Call it only when the node is ready: a start that fails, perhaps on another node's
// directory, must not change what the node remembers.
func (r *resolution) remember(dataDir string) error {
	values := map[string]string{}
	for _, s := range r.settings {
		if _, protects := config.ProtectionOf(s.name()); !protects && s.flag.Name != "listener" {
			continue
		}
		value := s.value
		isPath := s.flag.PlaceHolder == "FILE" || s.flag.PlaceHolder == "LOCATION"
		if isPath && !strings.Contains(value, "://") && value != "stderr" { // the next start may have another working directory
			if absolute, err := filepath.Abs(value); err == nil {
				value = absolute
			}
		}
		if s.flag.IsMap() {
			value = units.ConfigNumber(s.key, value)
		}
		values[s.name()] = value
	}
	if len(values) > 0 {
		origin := platform.OriginOf(dataDir)
		values[inodeKey] = origin.Inode
		values[birthKey] = origin.Birth
	}
	text, err := yaml.Marshal(values)
	if err != nil {
		return err
	}
	path := filepath.Join(dataDir, rememberedFile)
	text = trailer.Comment.Append(text)
	old, err := os.ReadFile(path)
	if bytes.Equal(old, text) || (len(values) == 0 && errors.Is(err, fs.ErrNotExist)) {
		return nil
	}
	return vfs.WriteFileAtomic(vfs.OS{}, path, text)
}
