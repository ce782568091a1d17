package users

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/textfile"
	"github.com/balsa-raft/balsa/internal/textfile/yamlfile"
	"go.etcd.io/etcd/api/v3/authpb"
	"go.yaml.in/yaml/v3"
)

// root is the name of the administrator and of its role.
const root = "root"

// policyBytesMax is the size above which a policy is rejected. It has space for the most users that yamlfile accepts.
const policyBytesMax = 16 << 20

// policy is the file of "balsa auth apply".
type policy struct {
	Roles map[string][]permission
	Users map[string]user // like Roles, nil if no document has the section

	text []byte // of the file
	end  openEnd
}

type permission struct {
	Access   string
	Key      string
	RangeEnd string `yaml:"range-end"`
	Prefix   *string
	AllKeys  bool `yaml:"all-keys"`
}

type user struct {
	PasswordFile string `yaml:"password-file"`
	Roles        []string
}

// parsePolicy decodes and validates a policy, so that a mistake in it is found before the first change.
func parsePolicy(text []byte) (p policy, err error) {
	nodes, err := yamlfile.Documents(text)
	if err := cmp.Or(err, textfile.Check(text)); err != nil {
		return p, err
	}
	for _, node := range nodes {
		if err := cmp.Or(checkUnquoted(node), checkPasswordFiles(node)); err != nil {
			return p, err
		}
	}
	p.text = text
	for _, node := range nodes {
		d, err := yamlfile.Decode[policy](node)
		if err != nil {
			return p, err
		}
		err = cmp.Or(mergeSection("role", &p.Roles, d.Roles), mergeSection("user", &p.Users, d.Users))
		if err != nil {
			return p, err
		}
	}
	if len(p.Roles)+len(p.Users) == 0 { // with --prune, a truncated file would delete everything
		return p, errors.New("it has no users and no roles")
	}
	p.end = findOpenEnd(text, nodes[len(nodes)-1])
	for name, permissions := range p.Roles {
		if name == "" || name == root {
			return p, fmt.Errorf("role %q cannot be defined: choose another name", name)
		}
		if _, err := encodePermissions(permissions); err != nil {
			return p, fmt.Errorf("role %s: %w", name, err)
		}
	}
	for name, u := range p.Users {
		if name == "" {
			return p, errors.New("a user has an empty name")
		}
		if name == root && !slices.Contains(u.Roles, root) {
			return p, errors.New("user root lacks the role root: add it to its roles")
		}
		for _, role := range u.Roles {
			if _, defined := p.Roles[role]; !defined && role != root {
				return p, fmt.Errorf("user %s has the role %q: define it under roles", name, role)
			}
		}
	}
	return p, nil
}

// checkUnquoted rejects a name or a key that would silently differ from the one that the file seems to have. In YAML's
// own quotes, any text is deliberate.
func checkUnquoted(node *yaml.Node) error {
	isQuoted := node.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle|yaml.LiteralStyle|yaml.FoldedStyle) != 0
	if err := textfile.CheckValue(node.Value); err != nil && !isQuoted {
		return fmt.Errorf("line %d: %+.200q %w, or put the value in straight quotes", node.Line, node.Value, err)
	}
	for _, child := range node.Content {
		if err := checkUnquoted(child); err != nil {
			return err
		}
	}
	return nil
}

// checkPasswordFiles rejects a password-file without a value. The user would be created without a password, which
// locks out a root that has no certificate.
func checkPasswordFiles(node *yaml.Node) error {
	for i, child := range node.Content {
		isKey := node.Kind == yaml.MappingNode && i%2 == 0
		if isKey && child.Value == "password-file" && isEmpty(node.Content[i+1]) {
			return fmt.Errorf("line %d: password-file is empty: name a file, or remove the key for a user that "+
				"authenticates only with a certificate", child.Line)
		}
		if err := checkPasswordFiles(child); err != nil {
			return err
		}
	}
	return nil
}

func isEmpty(node *yaml.Node) bool {
	return node.Kind == yaml.ScalarNode && (node.Value == "" || node.Tag == "!!null")
}

// mergeSection adds the users or the roles of one document.
func mergeSection[T any](kind string, all *map[string]T, section map[string]T) error {
	if *all == nil {
		*all = section
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(section)) {
		if earlier, ok := (*all)[name]; ok && !reflect.DeepEqual(earlier, section[name]) {
			return fmt.Errorf("%s %s differs between two YAML documents: define it once", kind, name)
		}
	}
	maps.Copy(*all, section)
	return nil
}

func encodePermissions(permissions []permission) (all []*authpb.Permission, err error) {
	isCovered := map[keyRange]bool{}
	for _, p := range permissions {
		access, ok := authpb.Permission_Type_value[strings.ToUpper(p.Access)]
		if !ok {
			return nil, fmt.Errorf("access %q: choose read, write or readwrite", p.Access)
		}
		e := &authpb.Permission{PermType: authpb.Permission_Type(access)}
		switch {
		case p.AllKeys && (p.Prefix != nil || p.Key != "" || p.RangeEnd != ""):
			return nil, errors.New("all-keys cannot be combined with a prefix, a key or a range-end")
		case p.AllKeys:
			e.Key, e.RangeEnd = allKeys()
		case p.Prefix != nil && *p.Prefix == "": // an unset variable in a template would grant all keys
			return nil, errors.New(`a prefix is empty: name one, or replace it by "all-keys: true"`)
		case p.Prefix != nil && p.Key == "" && p.RangeEnd == "":
			e.Key, e.RangeEnd, _ = client.KeyRange([]string{*p.Prefix}, true, false) // a lone prefix is always valid
		case p.RangeEnd != "" && p.RangeEnd != "\x00" && p.RangeEnd <= p.Key:
			return nil, fmt.Errorf("range-end %q must sort after key %q", p.RangeEnd, p.Key)
		case p.Prefix == nil && p.Key != "":
			e.Key, e.RangeEnd = []byte(p.Key), []byte(p.RangeEnd)
		default:
			return nil, errors.New("give each permission either a prefix, or a key with an optional range-end, or " +
				`"all-keys: true"`)
		}
		// The store keeps one permission per range, so the second would replace the first.
		if isCovered[rangeOf(e)] {
			return nil, fmt.Errorf("two permissions cover %q: merge them into one", e.Key)
		}
		isCovered[rangeOf(e)] = true
		all = append(all, e)
	}
	return all, nil
}

type keyRange struct{ key, end string }

func rangeOf(p *authpb.Permission) keyRange { return keyRange{string(p.Key), string(p.RangeEnd)} }

func byRange(permissions []*authpb.Permission) map[keyRange]*authpb.Permission {
	all := map[keyRange]*authpb.Permission{}
	for _, p := range permissions {
		all[rangeOf(p)] = p
	}
	return all
}

// readPasswords returns the text of each user's password file, without the final line breaks.
func (p policy) readPasswords() (map[string]string, error) {
	passwords := map[string]string{}
	for name, u := range p.Users {
		if u.PasswordFile == "" {
			continue
		}
		text, err := textfile.Read(u.PasswordFile, bounded.PasswordBytesMax)
		if err != nil {
			return nil, fmt.Errorf("password of user %s: %w", name, err)
		}
		if err := textfile.Check(text); err != nil { // no client would send that password
			return nil, fmt.Errorf("password of user %s: %s: %w", name, u.PasswordFile, err)
		}
		if passwords[name] = strings.TrimRight(string(text), "\r\n"); passwordIn(passwords[name]) == "" {
			return nil, fmt.Errorf("%s is empty: put the password of user %s there", u.PasswordFile, name)
		}
	}
	return passwords, nil
}
