package users

import (
	"bytes"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
)

// openEnd is a key or a list item without a value at the very end of a file, which may have been cut off there.
type openEnd struct {
	line int      // zero if the file ends with a value
	path []string // the keys that lead to it, such as users, ann, roles
	// isEdited means that a value after it is commented out, so the file is more likely edited than truncated.
	isEdited bool
}

// commentedValue matches a list item, a flow collection or a key in a comment, but not prose such as "# TODO: add ann".
var commentedValue = lazyregexp.New(
	`(?m)(^|[ \t])(#[# \t]*(-[ \t]+\S|[\[{]|password-file:|[^\s:]+:[ \t]*([\[{#]|\r?$))|-[ \t]+#[ \t]*\S)`)

func findOpenEnd(text []byte, lastDocument *yaml.Node) (end openEnd) {
	node := lastDocument.Content[0]
	for len(node.Content) > 0 && node.Style&yaml.FlowStyle == 0 { // a closing bracket shows that nothing is missing
		if node.Kind == yaml.MappingNode {
			end.path = append(end.path, node.Content[len(node.Content)-2].Value)
		}
		node = node.Content[len(node.Content)-1]
	}
	if node.Tag != "!!null" || node.Value != "" || end.path == nil {
		return openEnd{}
	}
	end.line = node.Line
	first := min(end.line, 1+bytes.Count(text, []byte("\n")))
	number := 0
	for line := range bytes.Lines(text) {
		number++
		end.isEdited = end.isEdited || number >= first && commentedValue().Match(line)
	}
	return end
}

func (e openEnd) isIn(path ...string) bool {
	return len(e.path) >= len(path) && slices.Equal(e.path[:len(path)], path)
}

func (e openEnd) err() error {
	return fmt.Errorf("it ends without a value on line %d, and may be truncated: write {} or [] for none", e.line)
}

// checkPrune returns an error if the file may be meant to keep one of these users and roles.
func (p policy) checkPrune(users, roles []string) error {
	// Roles need no such check. If the file is cut off before a role that one of its users has, it is invalid.
	if p.mayLackUsers(users) && !p.end.isEdited {
		return p.end.err()
	}
	if err := p.checkSpelling(users, slices.Sorted(maps.Keys(p.Users))); err != nil {
		return err
	}
	return p.checkSpelling(roles, slices.Sorted(maps.Keys(p.Roles)))
}

// mayLackUsers reports whether the file may be cut off before one of these users.
func (p policy) mayLackUsers(stale []string) bool {
	return len(stale) > 0 && p.end.line > 0 && (p.Users == nil || p.end.isIn("users"))
}

// nullNames are read as null by YAML. The decoder drops their entries.
var nullNames = []string{"null", "Null", "NULL", "~"}

// checkSpelling returns an error if the file seems to list a stale name.
func (p policy) checkSpelling(stale, listed []string) error {
	if len(stale) == 0 {
		return nil
	}
	spellings := map[string]string{}
	for _, name := range slices.Backward(listed) {
		spellings[retyped(name)] = name
	}
	for _, name := range stale {
		if slices.Contains(nullNames, name) {
			if at := regexp.MustCompile(`(?m)^([^#\n]*[ {,])?` + name + ` *:`).FindIndex(p.text); at != nil {
				line := 1 + bytes.Count(p.text[:at[0]], []byte("\n"))
				return fmt.Errorf("line %d has a name that YAML reads as null: quote it", line)
			}
		}
		if other, ok := spellings[name]; ok {
			return fmt.Errorf("the name %+q has invisible characters or typographic quotes: remove them", other)
		}
	}
	return nil
}

var (
	invisible  = lazyregexp.New(`\p{Cf}`)
	typography = strings.NewReplacer("\u00a0", " ", "’", "'")
)

// retyped returns a name without the changes that an editor or a web page makes.
func retyped(name string) string {
	name = strings.Trim(strings.TrimSpace(invisible().ReplaceAllString(name, "")), "“”‘’")
	return typography.Replace(name)
}
