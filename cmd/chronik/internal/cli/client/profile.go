package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/textfile"
	"github.com/chronik-stream/chronik/internal/base/tlsport"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

type ProfileCmd struct {
	Create profileCreateCmd `cmd:"" aliases:"add" help:"Save the address and credentials of a cluster under a name."`
	Use    profileUseCmd    `cmd:"" help:"Make a profile the default for commands that are given no address."`
	List   profileListCmd   `cmd:"" aliases:"ls,get" help:"List the profiles. A star marks the current one."`
	Delete profileDeleteCmd `cmd:"" aliases:"rm" help:"Delete a profile. The cluster is not changed."`
}

// profile holds the values of the flags that say how to reach one cluster. It never holds a password.
type profile struct {
	BootstrapServer []string `yaml:"bootstrap-server,omitempty" json:"bootstrap_server,omitempty" short:"b" help:"Kafka addresses of one or more nodes, or the path of a node's admin.sock." placeholder:"HOST:PORT" env:"-"`
	HTTP            string   `yaml:"http,omitempty" json:"http,omitempty" name:"http" type:"node-url" help:"HTTP address of a node. One of the two addresses is enough." placeholder:"URL" env:"-"`
	User            string   `yaml:"user,omitempty" json:"user,omitempty" help:"User to authenticate as." placeholder:"NAME" env:"-"`
	PasswordFile    string   `yaml:"password-file,omitempty" json:"password_file,omitempty" help:"File with the user's password; - prompts for it each time." placeholder:"FILE" env:"-"`
	Tenant          string   `yaml:"tenant,omitempty" json:"tenant,omitempty" help:"Tenant to act in." placeholder:"NAME" env:"-"`
	TLSCA           string   `yaml:"tls-ca,omitempty" json:"tls_ca,omitempty" name:"tls-ca" help:"Use TLS and trust this CA bundle (PEM), or system." placeholder:"FILE" env:"-"`
	TLSCert         string   `yaml:"tls-cert,omitempty" json:"tls_cert,omitempty" name:"tls-cert" help:"Client certificate (PEM)." placeholder:"FILE" env:"-"`
	TLSKey          string   `yaml:"tls-key,omitempty" json:"tls_key,omitempty" name:"tls-key" help:"Private key of --tls-cert (PEM)." placeholder:"FILE" env:"-"`
}

// profiles is the file chronik/profiles.yaml in the user's configuration directory.
type profiles struct {
	Current  string             `yaml:"current,omitempty" json:"current"`
	Profiles map[string]profile `yaml:"profiles" json:"profiles"`

	path string // empty if the user has no home directory
}

func loadProfiles() (*profiles, error) {
	all := &profiles{}
	if dir, err := os.UserConfigDir(); err == nil {
		all.path = filepath.Join(dir, "chronik", "profiles.yaml")
		text, err := textfile.Read(all.path)
		if err == nil {
			err = errors.Join(textfile.DecodeYAML(text, all), rejectEmptyInProfiles(text))
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
			return nil, fmt.Errorf("%s: %w", all.path, err)
		}
	}
	if all.Profiles == nil {
		all.Profiles = map[string]profile{}
	}
	return all, nil
}

func (p *profiles) find(name string) (profile, error) {
	found, ok := p.Profiles[name]
	if !ok {
		return found, cmdline.WrongUse("profile %q does not exist; `chronik profile list` shows the profiles", name)
	}
	return found, nil
}

// changeProfiles applies a change to the file and reports it.
func changeProfiles(a *App, done string, change func(*profiles) error) error {
	dir, err := os.UserConfigDir()
	if err != nil {
		return errors.New("cannot save profiles: set HOME or XDG_CONFIG_HOME")
	}
	lock, err := lockProfiles(a.Ctx, filepath.Join(dir, "chronik"))
	if err != nil {
		return err
	}
	defer lock.Close()
	all, err := loadProfiles()
	if err != nil {
		return err
	}
	if target, err := filepath.EvalSymlinks(all.path); err == nil { // a link into a dotfiles repository stays one
		all.path = target
	}
	if err := change(all); err != nil {
		return err
	}
	text, err := yaml.Marshal(all)
	if err != nil {
		return err
	}
	if err := vfs.WriteFileAtomic(vfs.OS{}, all.path, text); err != nil {
		return err
	}
	if a.JSON {
		return a.PrintJSON(all)
	}
	_, err = fmt.Fprintln(a.Stdout, done)
	return err
}

// lockProfiles waits until no other command changes the profiles in dir.
func lockProfiles(ctx context.Context, dir string) (io.Closer, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for {
		lock, err := vfs.OS{}.Lock(filepath.Join(dir, "profiles.lock"))
		if !errors.Is(err, vfs.ErrLocked) || deadline.Sleep(ctx, 10*time.Millisecond) != nil {
			return lock, err
		}
	}
}

// applyProfile fills in the flags from a profile, and returns where the two addresses came from. --profile on the
// command line overrides the environment. Any other profile is ignored when an address is given, so that its
// credentials never go to another cluster.
func (f *Flags) applyProfile(a *App) (kafka, web Source, _ error) {
	kafka, web = a.SourceOf("bootstrap-server"), a.SourceOf("http")
	explicit := a.Given["profile"]
	if !explicit && max(kafka, web) > FromDefault {
		f.Profile = ""
		return kafka, web, nil
	}
	all, err := loadProfiles()
	if err != nil {
		return kafka, web, err
	}
	f.Profile = cmp.Or(f.Profile, all.Current)
	if f.Profile == "" {
		return kafka, web, nil
	}
	p, err := all.find(f.Profile)
	if err != nil {
		return kafka, web, err
	}
	for flag, field := range map[string][2]*string{
		"user": {&f.User, &p.User}, "password-file": {&f.PasswordFile, &p.PasswordFile}, "tenant": {&f.Tenant, &p.Tenant},
		"tls-ca": {&f.TLSCA, &p.TLSCA}, "tls-cert": {&f.TLSCert, &p.TLSCert}, "tls-key": {&f.TLSKey, &p.TLSKey},
	} {
		if from := a.SourceOf(flag); from == FromDefault || explicit && from == fromEnvironment {
			*field[0] = *field[1]
		}
	}
	if kafka != fromCommandLine {
		f.BootstrapServer, kafka = []string{DefaultKafka}, FromDefault
		if len(p.BootstrapServer) > 0 {
			f.BootstrapServer, kafka = p.BootstrapServer, fromProfile
		}
	}
	if web != fromCommandLine {
		f.HTTP, web = defaultHTTP, FromDefault
		if p.HTTP != "" {
			f.HTTP, web = cmdline.NodeURL(p.HTTP), fromProfile
		}
	}
	return kafka, web, nil
}

type profileCreateCmd struct {
	Name string `arg:"" help:"Name of the profile."`
	profile
	Use bool `help:"Also make it the current profile." env:"-"`
}

func (c *profileCreateCmd) Run(a *App) error {
	if c.Name == "" || len(c.BootstrapServer) == 0 && c.HTTP == "" {
		return cmdline.WrongUse("a profile needs a name and an address: give --bootstrap-server or --http")
	}
	paths := []*string{&c.PasswordFile, &c.TLSCA, &c.TLSCert, &c.TLSKey}
	if len(c.BootstrapServer) == 1 && isSocket(c.BootstrapServer[0]) {
		paths = append(paths, &c.BootstrapServer[0])
	}
	for _, path := range paths { // the profile is used from any directory
		if *path == "" || *path == "-" || *path == tlsport.SystemCAs {
			continue
		}
		_, err := os.Stat(*path)
		if err == nil {
			*path, err = filepath.Abs(*path)
		}
		if err != nil {
			return err
		}
	}
	return changeProfiles(a, "Created profile "+c.Name+".", func(all *profiles) error {
		if _, exists := all.Profiles[c.Name]; exists {
			return fmt.Errorf("profile %q already exists: delete it first, or edit %s", c.Name, all.path)
		}
		all.Profiles[c.Name] = c.profile
		if c.Use {
			all.Current = c.Name
		} else {
			defer a.Note("next", fmt.Sprintf("add --profile %s to a command, or run `chronik profile use %[1]s`", c.Name))
		}
		return nil
	})
}

type profileUseCmd struct {
	Name string `arg:"" optional:"" help:"Name of the profile."`
	None bool   `help:"Use no profile: commands go to the node on this machine." env:"-"`
}

func (c *profileUseCmd) Run(a *App) error {
	if c.None == (c.Name != "") {
		return cmdline.WrongUse("give either the name of a profile or --none")
	}
	return changeProfiles(a, "The current profile is "+cmp.Or(c.Name, "none")+".", func(all *profiles) (err error) {
		all.Current = c.Name
		if !c.None {
			_, err = all.find(c.Name)
		}
		return err
	})
}

type profileDeleteCmd struct {
	Name string `arg:"" help:"Name of the profile."`
}

func (c *profileDeleteCmd) Run(a *App) error {
	return changeProfiles(a, "Deleted profile "+c.Name+".", func(all *profiles) error {
		_, err := all.find(c.Name)
		delete(all.Profiles, c.Name)
		if all.Current == c.Name {
			all.Current = ""
		}
		return err
	})
}

type profileListCmd struct{}

func (profileListCmd) Run(a *App) error {
	all, err := loadProfiles()
	if err != nil {
		return err
	}
	if a.JSON {
		return a.PrintJSON(all)
	}
	t := NewTable("PROFILE", "KAFKA", "HTTP", "USER", "TENANT", "TLS")
	for _, name := range slices.Sorted(maps.Keys(all.Profiles)) {
		p := all.Profiles[name]
		if name == all.Current {
			name += "*"
		}
		t.Add(name, strings.Join(p.BootstrapServer, ","), p.HTTP, p.User, p.Tenant, p.TLSCA+p.TLSCert != "")
	}
	return a.PrintTable(t)
}

// rejectEmptyInProfiles checks the file of profiles, which a template may have written.
func rejectEmptyInProfiles(text []byte) error {
	var file struct{ Profiles map[string]map[string]any }
	_ = yaml.Unmarshal(text, &file) // the caller reports a malformed file
	for name, values := range file.Profiles {
		if tenant, given := values["tenant"]; given && (tenant == nil || tenant == "") {
			return fmt.Errorf("the tenant of profile %s is empty: give it a value, or remove the line", name)
		}
	}
	return nil
}
