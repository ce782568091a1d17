package settings

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"go.yaml.in/yaml/v3"
)

// configFile is a configuration file that is being read.
type configFile struct {
	path   string
	known  []string
	values map[string]sourcedValue
}

// readConfigFile reads a file in etcd's own format: YAML or JSON, with the names of flags as keys. A value with
// several items can be a list, or text with commas. An unknown key is an error: if a setting is misspelt, it would
// silently have no effect.
func readConfigFile(path string, known []string) (map[string]sourcedValue, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, cli.InputError("--config-file: %w", err)
	}
	f := &configFile{path: path, known: known, values: map[string]sourcedValue{}}
	document, err := onlyDocument(afterKey.ReplaceAll(b, []byte("$1 ")))
	if cause := diagnoseSyntax(b); cause != nil && (err != nil || document != nil &&
		document.Kind != yaml.MappingNode) {
		err = cause
	}
	if err != nil {
		return nil, cli.InputError("--config-file %s: %w", path, err)
	}
	if document == nil {
		return nil, nil
	}
	if document.Kind != yaml.MappingNode {
		return nil, cli.InputError(`--config-file %s: line %d: expected settings, one "name: value" per line`, path,
			document.Line)
	}
	if err := f.read(document, "", 0); err != nil {
		return nil, err
	}
	return f.values, nil
}

var (
	// afterKey matches a key followed by a no-break space, as in a line copied from a web page. YAML does not treat
	// that as white space.
	afterKey  = regexp.MustCompile(`(?m)^([ "'\w-]+:)[ \t]*\x{a0}[ \t\x{a0}]*`)
	tabIndent = regexp.MustCompile(`(?m)^ *\t[ \t]*[^ \t\r\n#]`)
	variable  = regexp.MustCompile(`(?m)^ *(export +)?(ETCD|BALSA)_[A-Z0-9_]+=`)
)

// diagnoseSyntax returns the likely reason why a file does not parse, where YAML's own error would mislead.
func diagnoseSyntax(b []byte) error {
	isUTF16 := bytes.HasPrefix(b, []byte("\xff\xfe")) || bytes.HasPrefix(b, []byte("\xfe\xff"))
	if !isUTF16 && !utf8.Valid(b) {
		valid := bytes.ToValidUTF8(b, []byte("\x00"))
		return fmt.Errorf("line %d is not valid UTF-8: save the file as UTF-8",
			lineOf(valid, bytes.IndexByte(valid, 0)))
	}
	if at := variable.FindIndex(b); at != nil {
		return fmt.Errorf(`line %d sets an environment variable: load the file into the environment (systemd: `+
			`EnvironmentFile=, docker: --env-file), or use "name: value"`,
			lineOf(b, at[0]))
	}
	if at := tabIndent.FindIndex(b); at != nil {
		return fmt.Errorf("line %d begins with a tab, which YAML does not allow: use spaces", lineOf(b, at[0]))
	}
	return nil
}

func lineOf(b []byte, at int) int { return 1 + bytes.Count(b[:at], []byte("\n")) }

// onlyDocument returns the file's document, or nil if it is empty. A second document is an error, because it would be
// ignored.
func onlyDocument(b []byte) (*yaml.Node, error) {
	var first, second yaml.Node
	d := yaml.NewDecoder(bytes.NewReader(b))
	if err := d.Decode(&first); err != nil {
		if errors.Is(err, io.EOF) {
			return nil, nil
		}
		return nil, err
	}
	if err := d.Decode(&second); err == nil && !isEmpty(&second) {
		return nil, fmt.Errorf("line %d: a second YAML document starts here: keep all settings in one", second.Line)
	} else if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if isEmpty(&first) {
		return nil, nil
	}
	return first.Content[0], nil
}

func isEmpty(n *yaml.Node) bool {
	switch n.Kind {
	case yaml.DocumentNode:
		return len(n.Content) == 0 || isEmpty(n.Content[0])
	case yaml.ScalarNode:
		return n.Tag == "!!null"
	}
	return n.Kind == 0
}

// depthMax is how deeply sections are nested in etcd's files.
const depthMax = 4

// read collects the settings of the file, or of one section.
func (f *configFile) read(settings *yaml.Node, section string, depth int) error {
	if depth > depthMax { // an alias can make a section contain itself
		return cli.InputError("--config-file %s: line %d: sections are nested too deeply", f.path, settings.Line)
	}
	for i := 0; i+1 < len(settings.Content); i += 2 {
		key, node := settings.Content[i], resolveAlias(settings.Content[i+1])
		name := strings.ReplaceAll(strings.ToLower(strings.TrimSpace(key.Value)), "_", "-")
		where := fmt.Sprintf("%s line %d: %s", f.path, key.Line, key.Value)
		if _, ok := sections[name]; node.Kind == yaml.MappingNode && (ok || section != "") {
			if err := f.read(node, cmp.Or(section, name), depth+1); err != nil {
				return err
			}
			continue
		}
		value, err := fileValue(node)
		if err != nil {
			return cli.InputError("%s %w", where, err)
		}
		if section != "" {
			where = fmt.Sprintf("%s line %d: %s %s", f.path, key.Line, section, key.Value)
			name = sectionFlag(section, name)
		}
		_, isEtcds := etcdFlags[name]
		_, isSection := sections[name]
		switch {
		case value == "" && isSection:
			continue
		case isSection:
			return cli.InputError("%s must be a section with nested settings", where)
		case !isEtcds && !slices.Contains(f.known, name):
			return cli.InputError("%s is not a known setting%s", where, cli.DidYouMean(name, f.candidates(section), ""))
		case value == "":
			continue
		}
		if other, ok := f.values[name]; ok && other.value != value {
			return cli.InputError("%s conflicts with %s: remove one of them", where, other.where)
		}
		f.values[name] = sourcedValue{value, fromFile, where}
	}
	return nil
}

// candidates returns the keys that may have been meant by a misspelt one.
func (f *configFile) candidates(section string) []string {
	if section == "" {
		return f.known
	}
	return slices.Concat(f.known, slices.Sorted(maps.Keys(etcdFlags)))
}

func resolveAlias(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// fileValue returns the value of a setting as text. It is empty if the file leaves it open.
func fileValue(node *yaml.Node) (string, error) {
	switch {
	case isEmpty(node):
		return "", nil
	case node.Kind == yaml.ScalarNode:
		return node.Value, nil
	case node.Kind == yaml.SequenceNode:
		var items []string
		for _, item := range node.Content {
			if item = resolveAlias(item); item.Kind != yaml.ScalarNode {
				return "", fmt.Errorf("must be a list of strings")
			}
			items = append(items, item.Value)
		}
		return strings.Join(items, ","), nil
	}
	return "", fmt.Errorf("must be a single value")
}
