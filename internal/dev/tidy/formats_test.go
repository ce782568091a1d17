package tidy

import (
	"fmt"
	"go/constant"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// formatKinds are the type tags in files and messages: constants that start with prefix, and how
// docs/internals/formats.md shows each, in lower case and without spaces.
var formatKinds = []struct{ prefix, shown string }{
	{"kv.kind", "kind%d%s"},                 // commands
	{"kv.block", "|%d|%s|"},                 // of a snapshot
	{"disk.kind", "|`%c`|%s|"},              // keys of a store on disk
	{"wire.kind", "|%d|%s|"},                // packets
	{"wire.Record", "%[2]s=kindbyte%[1]d,"}, // of the log
}

// notKinds are constants with such a prefix that are sizes.
var notKinds = []string{"kv.blockHeadBytes", "kv.blockSumBytes"}

// TestFormats: every type tag on disk or on the wire is documented.
func TestFormats(t *testing.T) {
	text, err := os.ReadFile("../../../docs/internals/formats.md")
	if err != nil {
		t.Fatal(err)
	}
	v := loadValues(t)
	expectNone(t, checkFormats("docs/internals/formats.md", string(text), v))
	names := slices.Collect(maps.Keys(v))
	for _, f := range formatKinds {
		if !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, f.prefix) }) {
			t.Errorf("no constant starts with %s: update formatKinds", f.prefix)
		}
	}
}

func TestFormatsPlanted(t *testing.T) {
	v := values{"kv.kindPut": {constant.MakeInt64(1), false}, "wire.RecordGroup": {constant.MakeInt64(6), false}}
	expectNone(t, checkFormats("formats.md", "    kind 1   Put    put\n    group   = kind byte 6, number\n", v))
	found := fmt.Sprint(checkFormats("formats.md", "    kind 2   Put    put\n    group   = kind byte 6, number\n", v))
	if !strings.Contains(found, "kv.kindPut, which is 1") || strings.Contains(found, "Group") {
		t.Errorf("kv.kindPut is 1 and not 2: found %v", found)
	}
}

// checkFormats finds kinds that the text does not show with their numbers.
func checkFormats(name, text string, v values) (found []finding) {
	text = strings.ToLower(strings.ReplaceAll(text, " ", ""))
	for _, kind := range slices.Sorted(maps.Keys(v)) {
		for _, f := range formatKinds {
			short, ok := strings.CutPrefix(kind, f.prefix)
			if !ok || v[kind].Value == nil || slices.Contains(notKinds, kind) {
				continue
			}
			number, _ := constant.Int64Val(v[kind].Value)
			if !strings.Contains(text, fmt.Sprintf(f.shown, number, strings.ToLower(short))) {
				found = append(found, finding{name, 1, fmt.Sprintf("the page lacks %s, which is %d", kind, number)})
			}
		}
	}
	return found
}
