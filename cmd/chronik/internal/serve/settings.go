package serve

import (
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/config"
)

// The settings of a node come from these sources, each of which overrides the ones before it:
//
//	the defaults of the container image, with --container
//	the config files: that of CHRONIK_CONFIG, then each --config
//	the variables
//	the command line
//
// They are merged key by key, so a source never discards a setting that it does not mention. The key of a broker config is
// its name, that of a listener its name, and that of any other list element the element itself. An empty value, which is what
// an unset shell variable leaves, overrides nothing. What no source sets may be kept from the last start; see remembered.go.

// setting is one value from one source. For a map or a list, it is one element.
type setting struct {
	flag   *kong.Flag
	key    string // of the element
	value  string
	source string
}

const (
	commandLine    = "the command line"
	containerImage = "the container image"
)

// containerDefaults cannot be flags or variables of the image, because those would override the user's own settings.
var containerDefaults = map[string]string{"kafka-listen": "0.0.0.0:9092", "kafka-advertise": "127.0.0.1:0", "http-listen": "0.0.0.0:6092"}

// resolution is the result of merging the sources.
type resolution struct {
	flags     []*kong.Flag
	settings  []setting    // in effect
	overrides [][2]setting // each overridden setting, and the one that overrides it
	empty     []setting    // ignored
	kept      []setting    // from the last start
	unset     []string     // the names of the settings in effect that only stand for --unset
	copied    bool         // the data directory is a copy of the one that the last start used

	removesGossipKey bool // --unset names it
}

// Parse is parser.Parse for a command line that starts with "serve", whose flags the parser reads into c. kong cannot merge the
// sources, so it gets them as one command line.
func (c *Command) Parse(parser *kong.Kong, args []string, variable func(string) (string, bool)) (*kong.Context, error) {
	serve := cmdline.ChildOf(parser.Model.Node, "serve")
	typed, rest := typedSettings(serve, args[1:])
	if slices.Contains(rest, "--help") || slices.Contains(rest, "-h") {
		return parser.Parse(args)
	}
	resolved, err := resolveSettings(serve, typed, variable)
	if err != nil {
		return nil, cmdline.WrongUse("%w", err)
	}
	for _, flag := range serve.Flags {
		flag.Tag.Envs = nil // they have been read
	}
	parsed, err := parser.Parse(slices.Concat(args[:1], resolved.args(), rest))
	c.resolved = resolved
	return parsed, err
}

// resolveSettings merges the flags on the command line with all other sources.
func resolveSettings(serve *kong.Node, typed []setting, variable func(string) (string, bool)) (*resolution, error) {
	r := &resolution{flags: serve.Flags}
	var direct []setting
	for _, flag := range serve.Flags {
		if value, set := variable(flag.Envs[0]); set {
			direct = append(direct, setting{flag: flag, value: value, source: flag.Envs[0]})
		}
	}
	direct = append(direct, typed...)
	var given []setting
	for _, s := range direct {
		if s.flag.Name == "config" && s.value != "" {
			inFile, err := readConfigFile(serve.Flags, s.value)
			if err != nil {
				return nil, err
			}
			given = append(given, inFile...)
		}
	}
	for _, s := range append(given, direct...) {
		if err := r.add(s); err != nil {
			return nil, fmt.Errorf("%s: %w", s.source, err)
		}
	}
	if r.value("container") == "true" {
		for _, name := range slices.Sorted(maps.Keys(containerDefaults)) {
			if r.value(name) == "" {
				r.settings = append(r.settings, r.setting(name, containerDefaults[name], containerImage))
			}
		}
	}
	if err := r.checkEmpty(); err != nil {
		return nil, err
	}
	return r, r.keepRemembered()
}

// typedSettings takes the flags of a command out of its arguments. It leaves a flag that lacks its value to the parser, which
// reports it.
func typedSettings(command *kong.Node, args []string) (typed []setting, rest []string) {
	for len(args) > 0 && args[0] != "--" {
		flag := cmdline.FlagOf(command, args[0])
		if flag == nil || !slices.Contains(command.Flags, flag) || cmdline.WordsOfFlag(flag, args[0]) > len(args) {
			rest = append(rest, args[0])
			args = args[1:]
			continue
		}
		words := cmdline.WordsOfFlag(flag, args[0])
		_, value, joined := strings.Cut(args[0], "=")
		if words == 2 {
			value = args[1]
		} else if !joined {
			value = "true"
		}
		typed = append(typed, setting{flag: flag, value: value, source: commandLine})
		args = args[words:]
	}
	return typed, append(rest, args...)
}

// add parses the text that a source gives a flag, and lets its elements override the earlier ones.
func (r *resolution) add(s setting) error {
	if strings.TrimSpace(s.value) == "" {
		r.empty = append(r.empty, s)
		return nil
	}
	if !s.flag.IsBool() && strings.HasPrefix(s.value, "--") && slices.ContainsFunc(r.flags, func(f *kong.Flag) bool { return isFlag(f, s.value) }) {
		name, _, _ := strings.Cut(s.value, "=")
		return fmt.Errorf("--%s has no value: %s follows it", s.flag.Name, name) // an unset shell variable without quotes
	}
	target := reflect.New(s.flag.Target.Type()).Elem()
	if err := s.flag.Parse(kong.ScanFromTokens(kong.Token{Type: kong.FlagValueToken, Value: s.value}), target); err != nil {
		return err
	}
	switch parsed := target.Interface().(type) {
	case map[string]string:
		for _, key := range slices.Sorted(maps.Keys(parsed)) {
			s.key = key
			s.value = parsed[key]
			if earlier := r.value(key); s.value == "" && earlier != "" { // some configs can be empty, so it may be meant
				return fmt.Errorf("the value of %s is empty, and another source sets it: remove one of the two", key)
			}
			r.override(s)
		}
	case []string:
		for _, element := range parsed {
			s.value = element
			s.key = element
			if s.flag.Name == "listener" {
				s.key, _, _ = strings.Cut(strings.TrimSpace(element), "=")
			}
			r.override(s)
		}
	case bool:
		s.value = fmt.Sprint(parsed)
		r.override(s)
	default:
		r.override(s)
	}
	return nil
}

func isFlag(flag *kong.Flag, word string) bool {
	name, _, _ := strings.Cut(word, "=")
	return name == "--"+flag.Name
}

func (r *resolution) override(s setting) {
	r.settings = slices.DeleteFunc(r.settings, func(earlier setting) bool {
		if !s.replaces(earlier) {
			return false
		}
		if earlier.name() != s.name() || earlier.value != s.value {
			r.overrides = append(r.overrides, [2]setting{earlier, s})
		}
		return true
	})
	r.settings = append(r.settings, s)
}

// replaces reports whether s takes the place of an earlier setting. Between sources, a config also replaces its synonyms:
// log.retention.ms in a file must not defeat log.retention.hours on the command line.
func (s setting) replaces(earlier setting) bool {
	switch {
	case s.flag != earlier.flag:
		return false
	case s.source == earlier.source:
		return s.key == earlier.key && s.flag.Name != "listener" // two listeners of one name are an error
	case s.flag.IsMap():
		return config.Synonyms(s.key)[0] == config.Synonyms(earlier.key)[0]
	}
	return s.key == earlier.key
}

// checkEmpty rejects an empty value if the default that it would leave is dangerous: it would start an empty cluster in place
// of the real or the restored one, or keep backups on the node's own disk. A template may leave the variables for stores and
// restores empty to say that there is none.
func (r *resolution) checkEmpty() error {
	for _, s := range r.empty {
		name := s.flag.Name
		if r.has(s.flag) {
			continue
		}
		isText := s.flag.Target.Kind() == reflect.String || s.flag.IsCumulative()
		ofStore := strings.HasSuffix(name, "-store") || strings.HasPrefix(name, "restore")
		if !isText || name == "data-dir" || name == "config" || (ofStore && s.source != s.flag.Envs[0]) {
			return fmt.Errorf("%s: --%s is empty: give it a value, or leave it out", s.source, name)
		}
	}
	return nil
}

// name is the name of a broker config or a flag, or FLAG.KEY for an element of a list.
func (s setting) name() string {
	switch {
	case s.flag.IsMap():
		return s.key
	case s.flag.IsSlice():
		return s.flag.Name + "." + s.key
	}
	return s.flag.Name
}

// setting is the inverse of setting.name. Its flag is nil if the name is unknown.
func (r *resolution) setting(name, value, source string) setting {
	flag, key, _ := strings.Cut(name, ".")
	if _, isConfig := config.Broker.Lookup(name); isConfig {
		flag, key = "set", name
	}
	s := setting{key: key, value: value, source: source}
	if i := slices.IndexFunc(r.flags, func(f *kong.Flag) bool { return f.Name == flag }); i >= 0 {
		s.flag = r.flags[i]
	}
	return s
}

func (r *resolution) has(flag *kong.Flag) bool {
	return slices.ContainsFunc(r.settings, func(s setting) bool { return s.flag == flag })
}

// values returns the settings in effect by name.
func (r *resolution) values() map[string]string {
	values := map[string]string{}
	for _, s := range r.settings {
		values[s.name()] = s.value
	}
	return values
}

func (r *resolution) value(name string) string { return r.values()[name] }

// args returns the settings in effect as a command line.
func (r *resolution) args() (args []string) {
	for _, s := range r.settings {
		text := s.value
		switch {
		case s.flag.IsMap():
			text = kong.JoinEscaped([]string{s.key + "=" + s.value}, s.flag.Tag.MapSep)
		case s.flag.IsSlice() && s.flag.Tag.Sep != -1:
			text = kong.JoinEscaped([]string{s.value}, s.flag.Tag.Sep)
		}
		args = append(args, "--"+s.flag.Name+"="+text)
	}
	return args
}

// shown returns the value without secrets.
func (s setting) shown() string {
	if k, known := config.Broker.Lookup(s.key); known && s.flag.IsMap() {
		return k.Shown(s.value)
	}
	if s.flag.IsMap() || s.flag.Name == "gossip-key" { // an unknown config may be a secret with a typo
		return "(hidden)"
	}
	return config.Redact(s.value)
}

// log reports every value that was given and is not in effect, and every value that is in effect and was not given.
func (r *resolution) log(logger *slog.Logger) {
	for _, pair := range r.overrides {
		earlier, s := pair[0], pair[1]
		logger.Info("a setting overrides another", "name", s.name(), "value", s.shown(), "source", s.source,
			"overridden", earlier.name()+"="+earlier.shown(), "overridden_source", earlier.source)
	}
	for _, s := range r.empty {
		if s.flag.Name != "rack" || r.has(s.flag) { // Kubernetes leaves the rack empty on a host without a zone
			logger.Warn("an empty value is ignored", "name", s.flag.Name, "source", s.source)
		}
	}
	for _, s := range r.kept {
		logger.Warn("a setting that protects data was omitted, so the node keeps its value from the last start; "+
			"add it again, or give another value, or remove it with --unset "+s.name(), "name", s.name(), "value", s.shown())
	}
}
