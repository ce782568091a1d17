package users

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/encoding/yamlfile"
)

var (
	// danglingKey matches a key or a list item without a value, if only comments follow.
	danglingKey = regexp.MustCompile(`(?m)^([^#\n]*:| *-)(\s+#.*)*\s*\z`)
	// nullKey matches a name that YAML reads as null. The decoder drops its entry.
	nullKey = regexp.MustCompile(`(?m)^([^#\n]*[ {,])?(null|Null|NULL|~) *:`)
	// pastedName matches a name with characters that an editor or a web page has added.
	pastedName = regexp.MustCompile(`^\pZ|\pZ$|[\p{Cf}\x{a0}“”‘’]`)
)

// checkPrune returns an error unless the file clearly means to delete these users and roles.
func (p policy) checkPrune(users, roles []string) error {
	const noSection = `it does not list %[1]s, and may be incomplete: to delete %[2]s, write "%[1]s: {}"`
	switch {
	case len(users)+len(roles) == 0:
		return nil
	case len(users) > 0 && p.Users == nil:
		return fmt.Errorf(noSection, "users", strings.Join(users, ", "))
	case len(roles) > 0 && p.Roles == nil:
		return fmt.Errorf(noSection, "roles", strings.Join(roles, ", "))
	}
	if err := p.checkEnd(); err != nil {
		return err
	}
	if line := yamlfile.LineOf(nullKey, p.text); line > 0 {
		return fmt.Errorf("line %d has a name that YAML reads as null: quote it", line)
	}
	names := slices.Concat(slices.Sorted(maps.Keys(p.Users)), slices.Sorted(maps.Keys(p.Roles)))
	if i := slices.IndexFunc(names, pastedName.MatchString); i >= 0 {
		return fmt.Errorf("the name %+q has invisible characters or typographic quotes: remove them", names[i])
	}
	return nil
}

// checkEnd returns an error if the file may be cut off after a key.
func (p policy) checkEnd() error {
	if line := yamlfile.LineOf(danglingKey, p.text); line > 0 {
		return fmt.Errorf("it ends without a value on line %d, and may be truncated: write {} or [] for none", line)
	}
	return nil
}
