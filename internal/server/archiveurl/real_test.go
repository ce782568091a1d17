package archiveurl

import (
	"bytes"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"slices"
	"testing"
)

var realURL = flag.String("archive", "", "URL of a scratch archive for TestRealStore")

// TestRealStore checks what an archive needs from a store, in a directory of its own.
func TestRealStore(t *testing.T) {
	if *realURL == "" {
		t.Skip("needs -archive URL")
	}
	a, err := Open(*realURL, Options{Failed: func(err error) { t.Log(err) }})
	if err != nil {
		t.Fatal(err)
	}
	ctx, s, dir := t.Context(), Objects(a).Store, "test-"+rand.Text()+"/"
	check := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(after string, want []string) {
		t.Helper()
		if got, err := s.List(ctx, dir, after); err != nil || !slices.Equal(got, want) {
			t.Fatalf("list after %s: %d names, want %d: %v", after, len(got), len(want), err)
		}
	}
	expect(dir, nil)
	names, large := []string{dir + "0000"}, bytes.Repeat([]byte(object), 1<<20)
	check(s.Put(ctx, names[0], large))
	check(s.Put(ctx, names[0], large))
	if got, err := s.Get(ctx, names[0]); err != nil || !bytes.Equal(got, large) {
		t.Errorf("get: %d bytes, %v", len(got), err)
	}
	for i := 1; i < 1010; i++ { // more than a page
		names = append(names, fmt.Sprintf("%s%04d", dir, i))
		check(s.Put(ctx, names[i], []byte(object)))
	}
	expect(dir, names)
	expect(names[3], names[4:])
	expect(dir+"1", names[1000:])
	for i, name := range names {
		if check(s.Delete(ctx, name)); i == 1005 { // a versioned bucket now has a page of delete markers
			expect(dir, names[i+1:])
		}
	}
	check(s.Delete(ctx, names[0]))
	if _, err := s.Get(ctx, names[0]); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("get a deleted object: %v", err)
	}
	expect(dir, nil)
}
