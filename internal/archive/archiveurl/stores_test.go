package archiveurl

import (
	"bytes"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/archive/fakestore"
	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/dev/testkit/fakes3"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/transport/memnet"
)

const object = "BLSa\x01data"

var realURL = flag.String("archive", "", "URL of a scratch archive for TestRealStore")

func TestRealStore(t *testing.T) {
	if *realURL == "" {
		t.Skip("needs -archive URL")
	}
	a, err := Open(*realURL, Options{Failed: func(err error) { t.Log(err) }})
	if err != nil {
		t.Fatal(err)
	}
	checkStore(t, a.Objects().Store)
}

// TestStores runs the checks of a real store on each implementation.
func TestStores(t *testing.T) {
	newFake := func() *fakestore.Client { return &fakestore.Client{Bucket: new(fakestore.Bucket)} }
	t.Run("fake", func(t *testing.T) { expectComplete(t, checkStore(t, newFake())) })
	t.Run("application", func(t *testing.T) { checkStore(t, objstore.Adapt(newFake().Minimal())) })
	t.Run("directory", func(t *testing.T) {
		long.Sweep(t) // it syncs a thousand files
		expectComplete(t, checkStore(t, openDir(t.TempDir())))
	})
	t.Run("s3", func(t *testing.T) {
		setCredentials(t)
		synctest.Test(t, func(t *testing.T) {
			host := memnet.New().Host("127.0.0.1") // no proxy of the environment applies to it
			l, _ := host.Listen(t.Context(), "tcp", ":9000")
			server := http.Server{Handler: fakes3.Handler{Name: "bucket", Client: newFake()}}
			defer server.Close()
			go server.Serve(l)
			a, err := Open("s3://bucket/p?region=r&endpoint=http://127.0.0.1:9000", Options{Dial: host.DialContext})
			if err != nil {
				t.Fatal(err)
			}
			defer archive.CloseIdle(a.Store)
			expectComplete(t, checkStore(t, a.Objects().Store))
		})
	})
}

// features are what a store may lack. Backups then only cost more.
type features struct {
	hasVersions bool // a listing, a download and Peek return the same one
	hasBatches  bool
}

func expectComplete(t *testing.T, f features) {
	if !f.hasVersions || !f.hasBatches {
		t.Errorf("the store has %+v", f)
	}
}

// checkStore checks what an archive needs from a store, in a directory of its own.
func checkStore(t *testing.T, store objstore.Store) features {
	ctx, s, dir := t.Context(), objstore.Export(store), "test-"+rand.Text()+"/"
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
	found := checkCheapRequests(t, store, dir, names)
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
	return found
}

// checkCheapRequests may delete the first objects.
func checkCheapRequests(t *testing.T, b objstore.Store, dir string, names []string) features {
	ctx := t.Context()
	found, missing := b.Head(ctx, names[0]), b.Head(ctx, dir+"x")
	if found != nil || !errors.Is(missing, fs.ErrNotExist) {
		t.Errorf("head: %v, and %v for a missing object", found, missing)
	}
	page, err := objstore.ListPages(ctx, b, objstore.Query{Dir: dir, After: names[3], Limit: 2})
	first := slices.Sorted(maps.Keys(page.Versions))
	if len(first) < 2 || !slices.Equal(first[:2], names[4:6]) {
		t.Errorf("the first names are %q: %v", first, err)
	}
	listed, _ := objstore.ListPages(ctx, b, objstore.Query{Dir: dir, After: dir, WantsVersions: true})
	got, _ := b.Get(ctx, names[0])
	peeked, err := b.Peek(ctx, names[0])
	version := listed.Versions[names[0]]
	t.Logf("versions: listed %q, downloaded %q, peeked %q (%v)", version, got.Version, peeked, err)
	hasVersions := version != "" && got.Version == version && peeked == version
	err = b.Delete(ctx, names[:2]...)
	if err != nil {
		t.Log("no batch deletion:", err)
	} else if b.Head(ctx, names[1]) == nil {
		t.Error("the batch deletion has left an object")
	}
	return features{hasVersions: hasVersions, hasBatches: err == nil}
}
