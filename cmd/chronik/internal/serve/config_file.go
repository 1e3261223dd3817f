package serve

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
	"go.yaml.in/yaml/v3"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/textfile"
)

// readConfigFile returns the settings of a YAML file whose keys are the names of flags.
func readConfigFile(flags []*kong.Flag, path string) (given []setting, err error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	var document yaml.Node
	if err := textfile.DecodeYAML(text, &document); err != nil {
		if strings.Contains(err.Error(), "unknown anchor") { // the message has the value, which may be a secret
			err = errors.New("a value begins with *, and no anchor has that name: put the value in quotes")
		}
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	nodes, err := keysOf(&document)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	byName := map[string]*kong.Flag{}
	for _, flag := range flags {
		byName[flag.Name] = flag
	}
	for _, key := range slices.Sorted(maps.Keys(nodes)) {
		flag, node := byName[key], nodes[key]
		if key == "config" {
			return nil, fmt.Errorf("%s: a config file cannot include another; Kafka configs go below the key set", path)
		}
		if flag == nil {
			return nil, fmt.Errorf("%s: no flag is called %q%s", path, key, cmdline.Suggest(key, slices.Collect(maps.Keys(byName))))
		}
		value, ok, err := flagText(flag, &node)
		if err != nil {
			return nil, fmt.Errorf("%s: line %d: %s: %w", path, node.Line, key, err)
		}
		if ok {
			given = append(given, setting{flag: flag, value: value, source: path})
		}
	}
	return given, nil
}

// keysOf returns the entries of a mapping, and rejects duplicate keys.
func keysOf(node *yaml.Node) (nodes map[string]yaml.Node, err error) {
	if node.Kind == yaml.DocumentNode {
		node = node.Content[0]
	}
	if node.Kind != yaml.MappingNode && node.Kind != 0 && node.Tag != "!!null" {
		return nil, errors.New("want lines of FLAG: VALUE")
	}
	return nodes, node.Decode(&nodes)
}

// flagText returns a YAML value as the literal text of a flag. YAML itself would read 010 as eight, and 2026-12-20 as
// midnight UTC. A key without a value is ignored.
func flagText(flag *kong.Flag, node *yaml.Node) (text string, given bool, err error) {
	node = behind(node)
	switch {
	case node.Kind == yaml.ScalarNode:
		return node.Value, node.Tag != "!!null", nil
	case flag.IsMap() && node.Kind == yaml.MappingNode:
		pairs, err := configPairs(node)
		return kong.JoinEscaped(pairs, flag.Tag.MapSep), len(pairs) > 0, err
	case flag.IsMap() || flag.IsSlice():
		list, err := elements(node)
		separator := flag.Tag.Sep
		if flag.IsMap() {
			separator = flag.Tag.MapSep
		}
		return kong.JoinEscaped(list, separator), len(list) > 0, err
	}
	return "", false, errors.New("takes one value")
}

// configPairs returns Kafka configs as KEY=VALUE. Lists are joined with commas.
func configPairs(node *yaml.Node) (pairs []string, err error) {
	configs, err := keysOf(node)
	if err != nil {
		return nil, err
	}
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		value := configs[key]
		text := behind(&value).Value
		if behind(&value).Kind != yaml.ScalarNode {
			list, err := elements(&value)
			if err != nil {
				return nil, fmt.Errorf("%s: %w; the name of a config stands in one line, as in log.retention.hours: 72", key, err)
			}
			text = strings.Join(list, ",")
		}
		pairs = append(pairs, key+"="+text)
	}
	return pairs, nil
}

func elements(node *yaml.Node) (list []string, err error) {
	node = behind(node)
	for _, element := range node.Content {
		element = behind(element)
		if node.Kind != yaml.SequenceNode || element.Kind != yaml.ScalarNode {
			return nil, errors.New("takes one value, or a list of them")
		}
		list = append(list, element.Value)
	}
	return list, nil
}

// behind resolves a YAML alias.
func behind(node *yaml.Node) *yaml.Node {
	if node.Kind == yaml.AliasNode {
		return node.Alias
	}
	return node
}
