package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/base/wholefile"
)

// readConfigFile merges the named file, if any. Unknown keys are errors, to catch typos.
func (o *options) readConfigFile(name string) error {
	if name == "" {
		return nil
	}
	file, err := wholefile.Read(name)
	if err == nil {
		err = o.mergeConfig(file)
	}
	if err != nil {
		return fmt.Errorf("--config %s: %w", name, err)
	}
	return nil
}

// mergeConfig validates a configuration file and adds its settings to o.texts, except those already
// set by a flag or environment variable.
func (o *options) mergeConfig(file []byte) error {
	text, err := usertext.Decode(file)
	if err != nil {
		return err
	}
	settings, err := parseYAML(text)
	if err != nil {
		return err
	}
	var known []string
	setters := map[string]func(string) error{}
	for _, s := range o.settings() {
		if s.name != "config" {
			known, setters[s.name] = append(known, s.name), s.set
		}
	}
	lines := map[string]int{} // line number of each key
	for _, key := range keysOf(settings) {
		name, node := keyName(key), settings[key]
		if setters[name] == nil {
			return fmt.Errorf("line %d: unknown key %q; the keys are the flags without --: %s", node.Line, key, strings.Join(known, ", "))
		}
		if first, twice := lines[name]; twice {
			return fmt.Errorf("line %d: %s is already set on line %d", node.Line, name, first)
		}
		lines[name] = node.Line
		text := scalar
		if name == "members" || name == "preferred-leaders" && node.Kind == yaml.SequenceNode {
			text = memberList
		}
		value, err := text(&node)
		if err == nil {
			err = setters[name](value)
		}
		if err != nil {
			return fmt.Errorf("line %d: %s: %w", node.Line, name, err)
		}
		if given, ok := o.texts[name]; !ok {
			o.texts[name] = value
		} else if given != value {
			o.overridden = append(o.overridden, fmt.Sprintf("%s in line %d of the configuration file is ignored: a flag or variable sets it to %q", name, node.Line, given))
		}
	}
	return nil
}

func keyName(key string) string {
	return strings.ToLower(strings.ReplaceAll(strings.TrimSpace(key), "_", "-"))
}

// quotedValue matches file content that the YAML library quotes in its errors. That content may be
// a password if the wrong file was named.
var quotedValue = regexp.MustCompile("(?s)`.*`|'.*' referenced")

// parseYAML returns the top-level values by key. They are undecoded nodes, to preserve the original
// text: YAML would decode 010 as 8.
func parseYAML(text string) (map[string]yaml.Node, error) {
	var settings map[string]yaml.Node
	// Text pasted from a web page may have no-break spaces.
	text = strings.ReplaceAll(text, ":\u00a0", ": ")
	documents := yaml.NewDecoder(strings.NewReader(text))
	err := documents.Decode(&settings)
	if err == nil && documents.Decode(new(yaml.Node)) != io.EOF {
		return nil, errors.New("unexpected second document after ---; put all settings into one")
	}
	if err == nil || errors.Is(err, io.EOF) {
		return settings, nil
	}
	err = errors.New(quotedValue.ReplaceAllString(err.Error(), "…"))
	switch {
	case strings.Contains(text, "```"):
		return nil, fmt.Errorf("remove the lines with ```, which do not belong to the file: %w", err)
	case regexp.MustCompile(`(?m)^ *\t`).MatchString(text):
		return nil, fmt.Errorf("indent with spaces, not with tabs: %w", err)
	}
	return nil, fmt.Errorf("want lines such as \"id: 1\": %w", err)
}

// keysOf returns the keys in the order of the file.
func keysOf(settings map[string]yaml.Node) []string {
	return slices.SortedFunc(maps.Keys(settings), func(a, b string) int {
		return cmp.Or(cmp.Compare(settings[a].Line, settings[b].Line), cmp.Compare(a, b))
	})
}

// scalar returns the text of a value, as it would be on the command line.
func scalar(node *yaml.Node) (string, error) {
	if node.Kind == yaml.AliasNode {
		node = node.Alias
	}
	switch {
	case node.Kind != yaml.ScalarNode || node.ShortTag() == "!!binary":
		return "", errors.New("want one value, as after the flag on the command line")
	case node.ShortTag() == "!!null":
		return "", errors.New(`missing value: remove the line for the default, or write "" for none`)
	}
	return node.Value, nil
}

// memberList converts a scalar, a list or a map of addresses by ID to the comma-separated form of
// --members.
func memberList(node *yaml.Node) (string, error) {
	var members []string
	switch node.Kind {
	case yaml.SequenceNode:
		for _, child := range node.Content {
			member, err := memberList(child)
			if err != nil {
				return "", err
			}
			members = append(members, member)
		}
	case yaml.MappingNode:
		for pair := range slices.Chunk(node.Content, 2) {
			id, err := scalar(pair[0])
			if err != nil {
				return "", err
			}
			address, err := scalar(pair[1])
			if err != nil {
				return "", err
			}
			members = append(members, id+"="+address)
		}
	default:
		return scalar(node)
	}
	return strings.Join(members, ","), nil
}
