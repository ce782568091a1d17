package yamlfile

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

type file struct {
	Users map[string]user
}

type user struct {
	HomeDir *string `yaml:"home-dir"`
	Admin   bool
	Roles   []string
}

func read(text string) (file, error) {
	documents, err := Documents([]byte(text))
	if err != nil || len(documents) == 0 {
		return file{}, err
	}
	return Decode[file](documents[0])
}

var samples = []string{
	"users:", "users: {}", "users: {a: , 1: {admin: yes}, null: {}}", "users: {a: {roles: [x, ~, 2], home-dir: ''}}",
	"users: {a: {roles: []}, b: {home-dir: }}", "users: {a: &u {roles: &r [x]}, b: *u, c: {roles: *r}}",
	"users: {a: &a {admin: true, roles: [x]}, b: &b {roles: [y]}, c: {<<: [*b, *a]}, d: {<<: *a, admin: false}}",
	"users: {<<: {a: {admin: true}, b: {admin: true}}, a: {}}", `users: {"<<": {}}`,
	"users: []", "users: {a: {roles: x}}", "users: {a: {roles: [{x: y}]}}", "users: {a: {admin: 2}}", "user: {}",
	"users: {a: {}, a: {}}", "users: {<<: x}", "users: {[a]: {}}", "users: &u {<<: *u}", "users: {a: {<<: {x: y}}}",
}

func TestDecodeAgreesWithTheLibrary(t *testing.T) {
	for _, text := range samples {
		var want file
		library := yaml.NewDecoder(strings.NewReader(text))
		library.KnownFields(true)
		errWant := library.Decode(&want)
		got, err := read(text)
		switch {
		case (err == nil) != (errWant == nil), err == nil && !reflect.DeepEqual(got, want):
			t.Errorf("%s: got %+v, %v, want %+v, %v", text, got, err, want, errWant)
		case err != nil && !strings.Contains(err.Error(), "line 1"):
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestLargeFiles(t *testing.T) {
	var distinct, doubling strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&distinct, "  user-%d: {home-dir: /home, roles: [x]}\n", i)
	}
	for i := range 100 {
		fmt.Fprintf(&doubling, "k%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
	}
	if got, err := read("users:\n" + distinct.String()); err != nil || len(got.Users) != 20_000 {
		t.Errorf("%d users: %v", len(got.Users), err)
	}
	repeat := strings.Repeat
	longValue := "- &a " + repeat("x", 1<<16) + "\n"
	for want, text := range map[string]string{
		`line 3: key "a" is already defined at line 2`: "users:\n" + repeat("  a: {}\n", 5000),
		"line 1: cannot unmarshal !!map":               "users: {a: {admin: {" + repeat("a,", 5000) + "}}}",
		"500001 separators":                            repeat("- a\n", separatorsMax+1),
		"aliases expand":                               "k0: &a0 x\n" + doubling.String(),
		"line 2: aliases expand":                       longValue + "- [" + repeat("*a,", 5000) + "]",
		"line 3: yaml: unknown anchor":                 "a: b\nc: d\ne: *f\ng: h\n",
	} {
		if _, err := read(text); err == nil || !strings.Contains(err.Error(), want) || len(err.Error()) > 200 {
			t.Errorf("got %.300v, want %q", err, want)
		}
	}
}

func countNodes(nodes []*yaml.Node) int {
	count := len(nodes)
	for _, n := range nodes {
		count += countNodes(n.Content)
	}
	return count
}

// FuzzDecode also checks what the limit on separators relies on.
func FuzzDecode(f *testing.F) {
	for _, text := range append(samples, "{a,b,c}", "{{{a}}}", "[a: b, ? c]", "?\n?\n", "-\n- -\n", "---\n---\n---") {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		read(string(text))
		documents, _ := Documents(text)
		if nodes, separators := countNodes(documents), countSeparators(text); nodes > 2*separators+2 {
			t.Errorf("%d nodes for %d separators", nodes, separators)
		}
	})
}
