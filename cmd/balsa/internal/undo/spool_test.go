package undo

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestWithoutTemporaryDirectory(t *testing.T) {
	f := start(t)
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	const keys = "/registry/namespaces/shop=1 /registry/pods/shop/a=2"
	revision := f.write(keys)
	for _, selection := range []string{"--prefix /registry/", "--namespace shop"} {
		f.write("-/registry/")
		f.undo(selection + " --yes --revision " + revision)
		f.expect(keys)
	}
}

func TestSpoolSpills(t *testing.T) {
	var s spool[string]
	defer s.reset()
	const letters = "abcdefg"
	for _, letter := range letters {
		must(0, s.add(new(strings.Repeat(string(letter), spoolMemoryBytes/3))))
	}
	got := ""
	must(0, s.each(func(item *string) error { got += (*item)[:1]; return nil }))
	if got != letters || s.tail.Len() > spoolMemoryBytes {
		t.Errorf("got %q, with %d bytes in memory", got, s.tail.Len())
	}
}
