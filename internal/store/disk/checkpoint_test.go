package disk

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// receive transfers a checkpoint of the given applied index to a directory, and closes it.
func receive(t testing.TB, c checkpoint.Checkpoint, at uint64, by kv.Disk, to checkpoint.Dir) *checkpoint.Received {
	t.Helper()
	h := checkpoint.Header{Format: checkpointFormat}
	setIndex(&h.Index, 1<<40)
	setIndex(&h.Applied, at)
	source, err := checkpoint.NewSource(h, c)
	noError(t, err)
	defer source.Close()
	chunk, err := source.AppendChunk(nil, 0, int(source.Size()))
	noError(t, err)
	id, data, err := checkpoint.ParseChunk(chunk)
	noError(t, errors.Join(err, to.FS.MkdirAll(to.Path)))
	r, err := to.Receive(checkpoint.Key{Entry: h.Entry, ID: id}, source.Size(), by.(*store),
		func(*checkpoint.Header) error { return nil })
	noError(t, err)
	noError(t, r.Write(0, data))
	files, err := to.Open(h.Entry)
	noError(t, err)
	return files
}

func setIndex[T ~uint64](to *T, n uint64) { *to = T(n) }

// transfer takes a checkpoint, perhaps in the middle of a trim. The store keeps running, and compacts its files. Then
// it is replaced by the checkpoint.
func (p *modelTest) transfer() {
	c, err := p.d.Checkpoint()
	p.must(err)
	m, more := p.m, p.more
	for range p.r.IntN(flushesPerCompaction + 2) {
		p.batch()
		p.must(p.d.Sync())
	}
	next, err := p.d.SuccessorFrom(receive(p.t, c, 0, p.d, checkpoint.Dir{FS: memfs.New(), Path: "in"}))
	p.must(err)
	p.must(next.Succeed())
	p.must(p.d.Close())
	p.d, p.m, p.states, p.synced = next, m, []*model{m}, 0
	if more {
		p.trim(1 << 30)
	}
}

// putMany commits n revisions, each with a short value and a long one.
func putMany(t testing.TB, d kv.Disk, n int) {
	b, random := &kv.DiskBatch{State: d.State()}, rand.NewChaCha8([32]byte{})
	for range n {
		b.State.Current, b.State.Index, b.State.Term = b.State.Current+1, b.State.Index+1, 1
		for sub, size := range []int{10, 2 * blobValueBytesMin} {
			v := kv.Version{CreateRevision: b.State.Current, ModRevision: b.State.Current, Version: 1}
			v.Value = make([]byte, size)
			random.Read(v.Value)
			key := fmt.Sprint("key", sub, b.State.Current)
			b.Changes = append(b.Changes, kv.DiskChange{Key: key, Now: kv.Stored{Version: v, Sub: int32(sub)}})
			b.State.Keys++
		}
	}
	noError(t, d.Commit(b))
}

func openSmall(t testing.TB, files vfs.FS, dir string) *store {
	d, err := Open(Options{
		Dir: dir, FS: files, CacheBytes: 1 << 20, MemtableBytes: 1 << 20, Deterministic: files != nil,
	})
	noError(t, err)
	return d.(*store)
}

// TestCheckpointPinsTables: a checkpoint writes nothing, and obsolete tables stay until the last one is closed.
func TestCheckpointPinsTables(t *testing.T) {
	files := memfs.New()
	s := openSmall(t, files, "d")
	defer s.Close()
	putMany(t, s, 50)
	noError(t, s.Sync())
	used := files.Used()
	first, err := s.Checkpoint()
	noError(t, err)
	second, err := s.Checkpoint()
	noError(t, err)
	if grown := files.Used() - used; grown > 4096 {
		t.Errorf("two checkpoints took %d bytes", grown)
	}
	for range flushesPerCompaction {
		putMany(t, s, 5)
		noError(t, s.Sync())
	}
	first.Close()
	first.Close()
	obsolete := s.pins.Obsolete()
	if len(obsolete) == 0 || second.(*pinnedFiles).obsoleteBytes() == 0 {
		t.Fatal("no table has become obsolete")
	}
	for _, f := range second.Files() {
		noError(t, second.Verify(f))
	}
	second.Close()
	if _, err := files.Open(obsolete[0]); err == nil {
		t.Errorf("%s is still there", obsolete[0])
	}
}

func TestCheckPinned(t *testing.T) {
	for _, c := range []struct {
		pinned, free int64
		ok           bool
	}{{0, 0, true}, {1 << 20, 100 << 20, true}, {1 << 40, lowSpaceBytes, true}, {200 << 20, 700 << 20, false}} {
		if err := checkPinned(c.pinned, c.free); (err == nil) != c.ok {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// checkpointContent returns the files of a checkpoint of a small store.
func checkpointContent(t testing.TB, s *store) map[string][]byte {
	putMany(t, s, 40)
	c, err := s.Checkpoint()
	noError(t, err)
	defer c.Close()
	all := map[string][]byte{}
	for _, f := range c.Files() {
		content, err := c.Open(f)
		noError(t, err)
		all[f.Name], err = io.ReadAll(io.NewSectionReader(content, 0, f.Size))
		noError(t, errors.Join(err, content.Close()))
	}
	return all
}

func verifyBytesOf(s *store, name string, b []byte) error {
	return s.VerifyFile(checkpoint.File{Name: name, Size: int64(len(b))}, bytes.NewReader(b))
}

// TestVerifyFile: a flipped bit anywhere in any file is detected, and so is a name that Pebble would not write.
func TestVerifyFile(t *testing.T) {
	s := openSmall(t, memfs.New(), "d")
	defer s.Close()
	var kinds []string
	for name, b := range checkpointContent(t, s) {
		kinds = append(kinds, filepath.Ext(name))
		noError(t, verifyBytesOf(s, name, b))
		for at := 0; at < len(b); at += 1 + min((len(b)-at)/200, 60) { // the metadata is at the end
			if b[at] ^= 1 << (at % 8); verifyBytesOf(s, name, b) == nil {
				t.Errorf("%s: accepted a flipped bit at offset %d of %d", name, at, len(b))
			}
			b[at] ^= 1 << (at % 8)
		}
		if verifyBytesOf(s, name, append(b, 0)) == nil || len(b) > 0 && verifyBytesOf(s, name, b[:len(b)-1]) == nil {
			t.Errorf("%s: accepted another length", name)
		}
	}
	if !slices.Contains(kinds, pebblefmt.TableSuffix) || !slices.Contains(kinds, pebblefmt.BlobSuffix) {
		t.Errorf("the files are %v", kinds)
	}
	for _, name := range []string{
		"current", "OPTIONS-000003", "000002.log", "../000004.sst", "marker.format-version.000001.099",
		"marker.manifest.000001.x", "marker.manifest.000001.MANIFEST-000001\n",
	} {
		if verifyBytesOf(s, name, nil) == nil {
			t.Errorf("accepted %q", name)
		}
	}
}

func FuzzVerifyFile(f *testing.F) {
	s := openSmall(f, memfs.New(), "d")
	defer s.Close()
	for name, b := range checkpointContent(f, s) {
		f.Add(name, b)
	}
	f.Fuzz(func(_ *testing.T, name string, b []byte) { _ = verifyBytesOf(s, name, b) })
}

// TestCorruptCheckpointStopsStore: a sender does not keep sending a corrupt table.
func TestCorruptCheckpointStopsStore(t *testing.T) {
	files := memfs.New()
	s := openSmall(t, files, "d")
	defer s.Close()
	putMany(t, s, 40)
	c, err := s.Checkpoint()
	noError(t, err)
	defer c.Close()
	f := c.Files()[0]
	noError(t, files.Flip("d/store-1/"+f.Name, 20, 1))
	if err := c.Verify(f); !errors.Is(err, errCorrupt) || !strings.Contains(err.Error(), f.Name) || c.Err() == nil {
		t.Errorf("Verify: %v; Err: %v", err, c.Err())
	}
}

// restoreFrom opens the store on a disk, and restores a checkpoint into it.
func restoreFrom(t *testing.T, d kv.Disk, files *checkpoint.Received) (*kv.Store, error) {
	st, err := kv.Open(d, 1<<20)
	noError(t, err)
	return st, st.RestoreAt(files, 77, 2)
}

// TestRestoreCheckpointOnRealFiles: tables are linked, the restored store changes no received file, and it rolls back a
// command that the sender had only partly written.
func TestRestoreCheckpointOnRealFiles(t *testing.T) {
	dir := t.TempDir()
	from, to := openSmall(t, nil, dir+"/from"), openSmall(t, nil, dir+"/to")
	defer from.Close()
	putMany(t, from, 40)
	whole := from.State()
	putMany(t, from, 1)
	noError(t, from.Commit(&kv.DiskBatch{State: whole, Notes: []kv.DiskNote{{Name: "unfinished", Value: []byte{1}}}}))
	c, err := from.Checkpoint()
	noError(t, err)
	files := receive(t, c, whole.Index, to, checkpoint.Dir{FS: vfs.OS(), Path: dir + "/in"})
	st, err := restoreFrom(t, to, files)
	noError(t, err)
	if i, term, _ := st.Applied(); i != 77 || term != 2 {
		t.Errorf("the applied index is %d, term %d", i, term)
	}
	linked, err := os.Stat(dir + "/to/store-2/" + files.Files[0].Name)
	received, errReceived := os.Stat(files.Path(0))
	if noError(t, errors.Join(err, errReceived)); !os.SameFile(linked, received) {
		t.Error("a table was copied")
	}
	st.Detach() // the first change
	noError(t, st.Close())
	for i := range files.Files {
		noError(t, files.Verify(from, i))
	}
	again := openSmall(t, nil, dir+"/to")
	defer again.Close()
	r, err := again.Read()
	noError(t, err)
	defer r.Close()
	if n, err := r.Count("", "", whole.Current+1); err != nil || n != whole.Keys {
		t.Errorf("it has %d keys, want %d: %v", n, whole.Keys, err)
	}
}

// TestRestoreCheckpointFails: whichever disk operation fails, a power failure then leaves the old state or the new one,
// and the next start removes the other.
func TestRestoreCheckpointFails(t *testing.T) {
	from := openSmall(t, memfs.New(), "d")
	defer from.Close()
	putMany(t, from, 40)
	take := func(applied uint64) *checkpoint.Received {
		c, err := from.Checkpoint()
		noError(t, err)
		return receive(t, c, applied, from, checkpoint.Dir{FS: memfs.New(), Path: "in"})
	}
	st, err := restoreFrom(t, openSmall(t, memfs.New(), "d"), take(41))
	if noError(t, st.Close()); err == nil || !strings.Contains(err.Error(), "40, but their sender announced 41") {
		t.Errorf("files that lack a command: %v", err)
	}
	received := take(40)
	for n := 1; ; n++ {
		files := memfs.New()
		to := openSmall(t, files, "d")
		putMany(t, to, 3)
		noError(t, to.Sync())
		st, err := kv.Open(to, 1<<20)
		noError(t, err)
		fault := &memfs.Fault{N: n, Err: syscall.ENOSPC, Final: true}
		files.SetHook(fault.Hook)
		err = st.RestoreAt(received, 77, 2)
		fired := fault.Fired()
		files = files.CrashClone(memfs.CrashConfig{Probability: 0.5, Rand: rand.New(rand.NewPCG(uint64(n), 0))})
		st.Close()
		to = openSmall(t, files, "d")
		is := to.State()
		isOld, isNew := is.Index == 3 && is.Keys == 6, is.Index == 77 && is.Keys == 80
		if !isNew && (!isOld || err == nil) {
			t.Fatalf("operation %d: the state is %+v after %v", n, is, err)
		}
		noError(t, errors.Join(to.Sync(), to.Close()))
		if other, _ := files.List(fmt.Sprint("d/store-", 3-to.number)); len(other) > 0 {
			t.Fatalf("operation %d: %v are left", n, other)
		}
		if !fired {
			return
		}
	}
}
