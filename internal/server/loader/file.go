package loader

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
	"github.com/balsa-raft/balsa/internal/base/suggest"
	"github.com/balsa-raft/balsa/internal/textfile"
	"github.com/balsa-raft/balsa/internal/textfile/yamlfile"
	"go.yaml.in/yaml/v3"
)

// configFile is a configuration file that is being read.
type configFile struct {
	path   string
	values map[string]sourcedValue
	keys   map[string]string // by setting: the section and key that set it

	visits, keysRead int // the numbers of mappings and of keys that were read

	merged     map[string]bool // the settings from a merge key, which are meant to be overridden
	lostLimits []lostLimit
	emptyKeys  map[string]sourcedValue // by setting
	unknowns   []unknownName
}

func newConfigFile(path string) *configFile {
	return &configFile{
		path: path, values: map[string]sourcedValue{}, keys: map[string]string{}, merged: map[string]bool{},
		emptyKeys: map[string]sourcedValue{},
	}
}

// ConfigBytesMax is the size above which a configuration file is rejected. etcd's sample file has 4 KiB.
const ConfigBytesMax = 1 << 20

// readConfigFile reads a file in etcd's own format: YAML or JSON, with the names of flags as keys. A value with
// several items can be a list, or text with commas. What etcd silently ignores is a warning.
// Without a path, or with an error, the result sets nothing.
func readConfigFile(path string) (*configFile, error) {
	f := newConfigFile(path)
	if path == "" {
		return f, nil
	}
	b, err := textfile.Read(path, ConfigBytesMax)
	if err != nil {
		return f, Invalid("--config-file: %w", err)
	}
	if err := f.parse(b); err != nil {
		return newConfigFile(path), err
	}
	return f, nil
}

// anchorName matches what the parser quotes of a value that starts with *, which may be a secret.
var anchorName = lazyregexp.New(`anchor '.*'`)

func (f *configFile) parse(b []byte) error {
	documents, err := yamlfile.Documents(b)
	if err != nil {
		return Invalid("--config-file %s: %s", f.path, anchorName().ReplaceAllString(err.Error(), "anchor"))
	}
	if len(bytes.TrimSpace(b)) == 0 { // as after a failed export
		for _, name := range slices.Sorted(maps.Keys(defaultDeletes)) {
			f.lostLimits = append(f.lostLimits, lostLimit{name, f.path + " is empty"})
		}
	}
	for i, document := range documents {
		switch {
		case isEmpty(document):
		case i > 0:
			err = Invalid("--config-file %s: line %d starts another YAML document, which etcd would ignore: remove "+
				"it, or merge it into the first. With another name, data-dir or store, an existing member would "+
				"start without its data", f.path, document.Line)
		case document.Content[0].Kind != yaml.MappingNode:
			err = Invalid(`--config-file %s: line %d: expected settings, one "name: value" per line; load a file of `+
				`variables into the environment instead`, f.path, document.Content[0].Line)
		default:
			err = f.read(document.Content[0], "", 0)
		}
		if err != nil {
			return err
		}
	}
	return nil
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
	// depthMax is how deeply sections are nested in etcd's files, allowing for merge keys.
	depthMax = 8
	// visitsMax bounds the mappings that are read, which aliases can multiply. Beyond either bound a file is rejected.
	visitsMax = 1000
	// keysMax is several times the number of settings. A file with more keys is rejected, because each unknown one is
	// compared with all settings.
	keysMax = 1000
)

// notInKey matches what no setting has in its name. Such a key is not unknown, but mistyped: it lacks the space after
// its colon, or is indented with no-break spaces. Ignoring it would drop a setting.
var notInKey = lazyregexp.New(`[^!-~]|[:=]`)

// gluedValue matches the value in such a key, which may be a secret.
var gluedValue = lazyregexp.New(`(?s)([a-zA-Z0-9]([:=]|[^!-~])).+`)

// read collects the settings of the file, or of one section.
func (f *configFile) read(settings *yaml.Node, section string, depth int) error {
	if f.visits++; depth > depthMax || f.visits > visitsMax {
		return Invalid("--config-file %s: line %d: sections are nested too deeply", f.path, settings.Line)
	}
	for i := 0; i+1 < len(settings.Content); i += 2 {
		if settings.Content[i].Tag == "!!merge" {
			if err := f.merge(yamlfile.ResolveAlias(settings.Content[i+1]), section, depth); err != nil {
				return err
			}
		}
	}
	for i := 0; i+1 < len(settings.Content); i += 2 {
		key, node := yamlfile.ResolveAlias(settings.Content[i]), yamlfile.ResolveAlias(settings.Content[i+1])
		name := nameOfKey(key)
		_, isSection := sections[name]
		var err error
		switch {
		case key.Tag == "!!merge":
		case notInKey().MatchString(key.Value):
			err = Invalid(`%s line %d: %+q is not the name of a setting: write "name: value", with plain spaces`,
				f.path, key.Line, gluedValue().ReplaceAllString(key.Value, "$1..."))
		case isSection && section != "" && name != section && !isEmpty(node):
			err = Invalid("%s line %d: %s is inside %s: remove its indentation", f.path, key.Line, key.Value, section)
		case section == clientSection && strings.HasPrefix(name, "peer-") && isProtective(name) && !isEmpty(node):
			err = Invalid("%s line %d: %s is in %s: move it to %s, or remove \"peer-\" if it is meant for clients",
				f.path, key.Line, key.Value, section, peerSection)
		case node.Kind == yaml.MappingNode && (isSection || section != "" && !IsFlag(sectionFlag(section, name))):
			err = f.read(node, cmp.Or(section, name), depth+1)
		case isSection && !isEmpty(node) && (node.Value != "" || len(node.Content) > 0):
			err = Invalid("%s line %d: %s must be a section with nested settings", f.path, key.Line, key.Value)
		case isSection:
		case section != "":
			err = f.set(section, sectionFlag(section, name), section+" "+key.Value, key.Line, node)
		default:
			err = f.set("", name, key.Value, key.Line, node)
		}
		if err != nil {
			return err
		}
		f.keysRead++
		if f.keysRead > keysMax {
			return Invalid("--config-file %s has more than %d keys: check the path, or remove the keys that are not "+
				"settings", f.path, keysMax)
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
		if m = yamlfile.ResolveAlias(m); m.Kind != yaml.MappingNode {
			return Invalid("%s line %d: << must refer to a mapping", f.path, node.Line)
		}
		before := maps.Clone(f.values)
		if err := f.read(m, section, depth+1); err != nil {
			return err
		}
		for name, g := range f.values {
			f.merged[name] = f.merged[name] || g != before[name]
		}
	}
	return nil
}

// set records the value of a key. The keys for one setting must agree, because etcd silently uses only one of them.
func (f *configFile) set(section, name, key string, line int, node *yaml.Node) error {
	where := fmt.Sprintf("%s line %d: %s", f.path, line, key)
	value, err := fileValue(node)
	_, isEtcds := etcdFlags[name]
	other, isSet := f.values[name]
	isRepeated := isSet && f.keys[name] == key && !f.merged[name]
	switch {
	case err == nil && value == "" && !isRepeated: // etcd's sample file has such keys
		f.lostLimits = append(f.lostLimits, lostLimit{name, where + " has no value"})
		f.emptyKeys[name] = sourcedValue{"", fromFile, where}
		return nil
	case !isEtcds && !IsSetting(name), includesFile(name, value):
		return f.unknown(section, name, sourcedValue{value, fromFile, where}, node)
	case err != nil:
		return Invalid("%s %w", where, err)
	case isRepeated && other.value != value: // with the earlier data-dir, a member would start empty
		return Invalid("%s conflicts with %s: remove the earlier one, because a server that has run with this file "+
			"has used the later one", where, other.where)
	case isSet && other.value != value && f.keys[name] != key:
		return Invalid("%s conflicts with %s: remove one of them", where, other.where)
	}
	f.values[name], f.keys[name] = sourcedValue{value, fromFile, where}, key
	delete(f.merged, name)
	return nil
}

// findsData matches the settings without which a member would start empty.
var findsData = lazyregexp.New(`^(data-dir|initial-cluster|join)$`)

// unknown handles a key that is not a setting. etcd ignores it, so checkUnknownNames decides, once all values are
// known. These are errors in any case: a typo with which the member would start empty, a misspelled section, another
// file, and the Go field names through which etcd reads a CRL or a list of hosts.
func (f *configFile) unknown(section, name string, g sourcedValue, node *yaml.Node) error {
	typo := suggest.Nearest(name, slices.Concat(settingNames(), slices.Sorted(maps.Keys(sections))), 2)
	switch {
	case name == "clienttlsinfo" || name == "peertlsinfo" || name == "hostwhitelist":
		return Invalid("%s is not supported: use the names of the flags as keys, such as client-crl-file", g.where)
	case findsData().MatchString(typo) || strings.HasSuffix(typo, "-security"):
		return misspelled(g.where, typo)
	case section == clientSection || section == peerSection:
		f.unknowns = append(f.unknowns, unknownName{name: name, sourcedValue: g, isInTLSSection: true})
		return nil
	case includesFile(name, g.value) && absPath(g.value) != absPath(f.path):
		return notInForce(g.where, onlyOneFile)
	case node.Anchor != "" && !strings.Contains(name, "secur"): // it only defines a value for other keys
		g.value = ""
	case g.value == "": // it has nested keys
		return f.unknownSection(name, g, node)
	}
	f.unknowns = append(f.unknowns, unknownName{name: name, sourcedValue: g})
	return nil
}

// unknownSection rejects a section that etcd does not have, if it contains protection.
func (f *configFile) unknownSection(name string, g sourcedValue, node *yaml.Node) error {
	key := f.findProtection(name, node, 0)
	if key == nil {
		f.unknowns = append(f.unknowns, unknownName{name: name, sourcedValue: g})
		return nil
	}
	return Invalid("%s is not a known section, so %s in line %d would not be in force: put TLS settings into %s or "+
		"%s, and all others at the top level, under the names of their flags", g.where,
		gluedValue().ReplaceAllString(key.Value, "$1..."), key.Line, clientSection, peerSection)
}

// findProtection returns the first key below node that seems to be meant as protection, or nil. path has the names of
// the keys above.
func (f *configFile) findProtection(path string, node *yaml.Node, depth int) *yaml.Node {
	if len(node.Content) == 0 {
		return nil
	}
	f.visits++
	if depth > depthMax || f.visits > visitsMax {
		return nil
	}
	for i, child := range node.Content {
		child = yamlfile.ResolveAlias(child)
		if node.Kind == yaml.SequenceNode {
			if found := f.findProtection(path, child, depth+1); found != nil {
				return found
			}
		}
		if node.Kind != yaml.MappingNode || i%2 == 0 {
			continue
		}
		f.keysRead++
		if f.keysRead > keysMax { // read then rejects the file
			return nil
		}
		key := node.Content[i-1]
		name := nameOfKey(key)
		value, err := fileValue(child)
		if err != nil { // it has nested keys
			if found := f.findProtection(path+"-"+name, child, depth+1); found != nil {
				return found
			}
		}
		for _, name := range []string{name, path + "-" + name} {
			if (unknownName{name: name, sourcedValue: sourcedValue{value: value}}).checkUnknown(nil) != nil {
				return key
			}
		}
	}
	return nil
}

func nameOfKey(key *yaml.Node) string {
	return strings.ReplaceAll(strings.ToLower(key.Value), "_", "-")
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
			if item = yamlfile.ResolveAlias(item); item.Kind != yaml.ScalarNode {
				return "", fmt.Errorf("must be a list of strings")
			}
			items = append(items, item.Value)
		}
		return strings.Join(items, ","), nil
	}
	return "", fmt.Errorf("must be a single value")
}
