package settings

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/encoding/textfile"
	"github.com/balsa-raft/balsa/internal/suggest"
	"go.yaml.in/yaml/v3"
)

// configFile is a configuration file that is being read.
type configFile struct {
	path     string
	values   map[string]sourcedValue
	keys     map[string]string // by setting: the section and key that set it
	warnings []string
	visits   int // number of mappings read
}

// readConfigFile reads a file in etcd's own format: YAML or JSON, with the names of flags as keys. A value with
// several items can be a list, or text with commas. What etcd silently ignores is a warning.
func readConfigFile(path string) (values map[string]sourcedValue, warnings []string, err error) {
	b, err := textfile.Read(path)
	if err != nil {
		return nil, nil, Invalid("--config-file: %w", err)
	}
	f := &configFile{path: path, values: map[string]sourcedValue{}, keys: map[string]string{}}
	if err := f.parse(b); err != nil {
		return nil, nil, err
	}
	return f.values, f.warnings, nil
}

func (f *configFile) warn(format string, args ...any) {
	f.warnings = append(f.warnings, fmt.Sprintf(format, args...))
}

func (f *configFile) parse(b []byte) error {
	if json.Valid(b) { // the YAML parser does not support JSON's \/ escape
		b = []byte(strings.NewReplacer(`\\`, `\\`, `\/`, `/`).Replace(string(b)))
	}
	document, err := f.firstDocument(afterKey.ReplaceAll(b, []byte("$1 ")))
	if cause := diagnoseSyntax(b); cause != nil && (err != nil || document != nil &&
		document.Kind != yaml.MappingNode) {
		err = cause
	}
	switch {
	case err != nil:
		return Invalid("--config-file %s: %w", f.path, err)
	case document == nil:
		return nil
	case document.Kind != yaml.MappingNode:
		return Invalid(`--config-file %s: line %d: expected settings, one "name: value" per line`, f.path,
			document.Line)
	}
	return f.read(document, "", 0)
}

var (
	// afterKey matches a key followed by a no-break space, as in a line copied from a web page. YAML does not treat
	// that as white space.
	afterKey  = regexp.MustCompile(`(?m)^([ "'\w-]+:)[ \t]*\x{a0}[ \t\x{a0}]*`)
	tabIndent = regexp.MustCompile(`(?m)^ *\t[ \t]*[^ \t\r\n#]`)
	codeFence = regexp.MustCompile("(?m)^[ \t]*```")
	variable  = regexp.MustCompile(`(?m)^ *(export +)?(ETCD|BALSA)_[A-Z0-9_]+=`)
)

// diagnoseSyntax returns the likely reason why a file does not parse, where YAML's own error would mislead.
func diagnoseSyntax(b []byte) error {
	if err := textfile.CheckUTF8(b); err != nil {
		return err
	}
	if at := variable.FindIndex(b); at != nil {
		return fmt.Errorf(`line %d sets an environment variable: load the file into the environment (systemd: `+
			`EnvironmentFile=, docker: --env-file), or use "name: value"`,
			lineOf(b, at[0]))
	}
	if at := codeFence.FindIndex(b); at != nil {
		return fmt.Errorf("line %d is a Markdown code fence: remove it", lineOf(b, at[0]))
	}
	if at := tabIndent.FindIndex(b); at != nil {
		return fmt.Errorf("line %d begins with a tab, which YAML does not allow: use spaces", lineOf(b, at[0]))
	}
	return nil
}

func lineOf(b []byte, at int) int { return 1 + bytes.Count(b[:at], []byte("\n")) }

// firstDocument returns the document that etcd reads, or nil if it is empty.
func (f *configFile) firstDocument(b []byte) (*yaml.Node, error) {
	var first, second yaml.Node
	d := yaml.NewDecoder(bytes.NewReader(b))
	if err := d.Decode(&first); err != nil {
		if errors.Is(err, io.EOF) {
			return nil, nil
		}
		return nil, err
	}
	if err := d.Decode(&second); err == nil && !isEmpty(&second) {
		f.warn("%s line %d: a second YAML document starts here: ignored, as in etcd", f.path, second.Line)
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

const (
	// depthMax is how deeply sections are nested in etcd's files, allowing for merge keys. An alias can make a section
	// contain itself.
	depthMax = 8
	// visitsMax bounds the mappings that are read, which aliases can multiply. Beyond either bound a file is rejected.
	visitsMax = 1000
)

// read collects the settings of the file, or of one section.
func (f *configFile) read(settings *yaml.Node, section string, depth int) error {
	if f.visits++; depth > depthMax || f.visits > visitsMax {
		return Invalid("--config-file %s: line %d: sections are nested too deeply", f.path, settings.Line)
	}
	for i := 0; i+1 < len(settings.Content); i += 2 {
		if settings.Content[i].Tag == "!!merge" {
			if err := f.merge(resolveAlias(settings.Content[i+1]), section, depth); err != nil {
				return err
			}
		}
	}
	for i := 0; i+1 < len(settings.Content); i += 2 {
		key, node := resolveAlias(settings.Content[i]), resolveAlias(settings.Content[i+1])
		name := strings.ReplaceAll(strings.ToLower(strings.TrimSpace(key.Value)), "_", "-")
		_, isSection := sections[name]
		var err error
		switch {
		case key.Tag == "!!merge":
		case node.Kind == yaml.MappingNode && (isSection || section != ""):
			err = f.read(node, cmp.Or(section, name), depth+1)
		case isSection && !isEmpty(node) && (node.Value != "" || len(node.Content) > 0):
			err = Invalid("%s line %d: %s must be a section with nested settings", f.path, key.Line, key.Value)
		case isSection:
		case section != "":
			err = f.set(sectionFlag(section, name), section+" "+key.Value, key.Line, node)
		default:
			err = f.set(name, key.Value, key.Line, node)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// merge reads the value of YAML's merge key, <<. Of several mappings the first wins, so it is read last.
func (f *configFile) merge(node *yaml.Node, section string, depth int) error {
	mappings := []*yaml.Node{node}
	if node.Kind == yaml.SequenceNode {
		mappings = node.Content
	}
	for _, m := range slices.Backward(mappings) {
		if m = resolveAlias(m); m.Kind != yaml.MappingNode {
			return Invalid("%s line %d: << must refer to a mapping", f.path, node.Line)
		}
		if err := f.read(m, section, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// set records the value of a key. As in etcd, the last of a repeated key wins. Two different keys for one setting must
// agree, because etcd reads only one of them.
func (f *configFile) set(name, key string, line int, node *yaml.Node) error {
	where := fmt.Sprintf("%s line %d: %s", f.path, line, key)
	value, err := fileValue(node)
	_, isEtcds := etcdFlags[name]
	switch other, isSet := f.values[name]; {
	case err == nil && value == "":
		return nil
	case !isEtcds && (!IsSetting(name) || name == "config-file"):
		return f.unknown(name, where)
	case err != nil:
		return Invalid("%s %w", where, err)
	case !isSet || other.value == value:
	case f.keys[name] != key:
		return Invalid("%s conflicts with %s: remove one of them", where, other.where)
	default:
		f.warn("%s overrides %s", where, other.where)
	}
	f.values[name], f.keys[name] = sourcedValue{value, fromFile, where}, key
	return nil
}

// protective matches the settings without which a member would start empty, or admit more clients than intended.
var protective = regexp.MustCompile(
	`^(data-dir|initial-cluster|join)$|cert|key-file|ca-file|crl-file|tls|cipher|auth-token|whitelist|audit`)

// unknown handles a key that is not a setting. etcd ignores it, so it is an error only if it is a typo of a protective
// setting, or one of the Go field names through which etcd reads a CRL or a list of hosts.
func (f *configFile) unknown(name, where string) error {
	typo := suggest.Nearest(name, slices.Concat(settingNames(), slices.Sorted(maps.Keys(sections))), 2)
	switch meant := meantSetting(name); {
	case name == "clienttlsinfo" || name == "peertlsinfo" || name == "hostwhitelist":
		return Invalid("%s is not supported: use the names of the flags as keys, such as client-crl-file", where)
	case protective.MatchString(typo) || strings.HasSuffix(typo, "-security"):
		return Invalid("%s is not a known setting (did you mean %s?): correct it, or remove it", where,
			cmp.Or(meant, typo))
	case meant != "":
		f.warn("%s is not a known setting (did you mean %s?): ignored", where, meant)
	default:
		f.warn("%s is not a known setting: ignored", where)
	}
	return nil
}

func resolveAlias(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// fileValue returns the value of a setting as text, or "" if the key has no value.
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
