package disk

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// thinnedStore is the disk of a closed store whose only blob file is mostly garbage.
type thinnedStore struct {
	fs       *memfs.FS
	blob     string // its path
	versions string
}

// newThinnedStore keeps every tenth key. Pebble knows of the garbage, and rewrites the file, only after a compaction.
func newThinnedStore(t *testing.T, isCompacted bool) thinnedStore {
	const keys = 60
	fs, random := memfs.New(), rand.NewChaCha8([32]byte{})
	d := openSmall(t, fs, "d") // a deterministic store rewrites nothing, and its files seem old
	s, err := kv.Open(d, 1<<20)
	noError(t, err)
	applyCommands(t, s, keys, func(i int) kv.Command {
		value := make([]byte, 3000)
		random.Read(value)
		return kv.Command{Put: &kv.PutRequest{Key: fmt.Appendf(nil, "%d/%d", i%10, i), Value: value}}
	})
	noError(t, s.Sync())
	applyCommands(t, s, 1, func(int) kv.Command { return deleteCommand("1", "a") })
	applyCommands(t, s, 1, func(int) kv.Command {
		return kv.Command{Compact: &kv.CompactRequest{Revision: keys + 2}}
	})
	noError(t, s.Sync())
	for !s.TrimTo(keys + 2) {
	}
	noError(t, errors.Join(s.Sync(), d.Sync()))
	if isCompacted {
		noError(t, d.compactAll(0))
	}
	thinned := thinnedStore{fs: fs}
	thinned.versions, err = dumpVersions(d)
	noError(t, errors.Join(err, s.Close()))
	names, err := fs.List("d/store-1")
	noError(t, err)
	thinned.blob = path.Join("d/store-1", names[slices.IndexFunc(names, isBlob)])
	return thinned
}

func isBlob(name string) bool { return strings.HasSuffix(name, pebblefmt.BlobSuffix) }

// rewrite compacts s, and waits until the blob file is rewritten, or that has failed.
func (thinned thinnedStore) rewrite(t *testing.T, s *store) (isRewritten bool) {
	t.Helper()
	if s.Sync() == nil && s.acquire() == nil {
		_ = s.compactAll(0) // an error also stops the store
		s.release()
	}
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(time.Millisecond) {
		live, err := s.liveFiles()
		if err != nil || s.rewrite.hasFailed.Load() {
			return false
		}
		if _, isLive := live[path.Base(thinned.blob)]; !isLive {
			return true
		}
	}
	t.Fatal("the blob file is not rewritten")
	return false
}

// TestEachBackgroundReadFails: from any read on, the disk fails for table statistics, a compaction and a rewrite.
// Pebble must not panic, and the store must lose no key and no free space.
func TestEachBackgroundReadFails(t *testing.T) {
	t.Parallel()
	thinned := newThinnedStore(t, false)
	for _, test := range []struct {
		cause syscall.Errno
		files func(name string) bool
	}{{syscall.EIO, isBlob}, {syscall.ENOMEM, pebblefmt.IsTable}} {
		isRead := func(op memfs.Op, name string) bool { return op == memfs.OpReadAt && test.files(name) }
		for n, fired := 1, true; fired; n++ {
			fs := thinned.fs.KillClone()
			s := openRepairing(t, fs, "")
			fault := &memfs.Fault{N: n, Err: test.cause, Final: true, Match: isRead}
			fs.SetHook(fault.Hook)
			thinned.rewrite(t, s)
			noError(t, s.Close())
			fired = fault.Fired()
			if _, err := s.Corruption(); (err != nil) != (fired && test.cause == syscall.EIO) || !fired && n < 8 {
				t.Fatalf("%v from read %d on (reached: %v): the corruption is %v", test.cause, n, fired, err)
			}
			fs.SetHook(nil)
			s = openRepairing(t, fs, "")
			isRewritten := thinned.rewrite(t, s)
			if got, err := dumpVersions(s); err != nil || got != thinned.versions || !isRewritten {
				t.Fatalf("%v from read %d on: afterwards, rewritten: %v: %v", test.cause, n, isRewritten, err)
			}
			noError(t, s.Close())
		}
	}
}

// TestRewriteFindsCorruption: the store keeps serving, in case it is the last copy. The next start replaces it,
// although a rewrite is due again.
func TestRewriteFindsCorruption(t *testing.T) {
	t.Parallel()
	thinned := newThinnedStore(t, true)
	noError(t, thinned.fs.Flip(thinned.blob, 100, 1))
	s := openRepairing(t, thinned.fs, "")
	isRewritten := thinned.rewrite(t, s)
	if _, err := s.Corruption(); isRewritten || !errors.Is(err, balsa.ErrCorrupt) || s.Stopped() {
		t.Fatalf("rewritten: %v, stopped: %v: %v", isRewritten, s.Stopped(), err)
	}
	noError(t, s.Close())
	if !openRepairing(t, thinned.fs, "").isPlaceholder() {
		t.Error("the corrupt store is used again")
	}
}

// TestRewriteOfMissingFileIsDue: Pebble starts the rewrite before Open has found that the file is missing.
func TestRewriteOfMissingFileIsDue(t *testing.T) {
	t.Parallel()
	thinned := newThinnedStore(t, true)
	noError(t, thinned.fs.Remove(thinned.blob))
	if !openRepairing(t, thinned.fs, "").isPlaceholder() {
		t.Error("the corrupt store is used")
	}
}

// TestUnreadableFileAtOpen: lost data leads to a repair, and a lack of resources to an error.
func TestUnreadableFileAtOpen(t *testing.T) {
	t.Parallel()
	thinned := newThinnedStore(t, true)
	noError(t, writeFile(thinned.fs, "d/store-1/"+corruptFile, (&corruptionError{thinned.blob, "test"}).mark()))
	for _, part := range []string{pebblefmt.ManifestPrefix, pebblefmt.TableSuffix, pebblefmt.BlobSuffix} {
		for _, failing := range []memfs.Op{memfs.OpOpen, memfs.OpReadAt} {
			for _, cause := range []syscall.Errno{syscall.EIO, syscall.EMFILE, syscall.ENOMEM, syscall.EACCES} {
				fs := thinned.fs.KillClone()
				fs.SetHook(func(op memfs.Op, name string) error {
					if op == failing && strings.HasPrefix(name, "d/store-1/") && strings.Contains(name, part) {
						return cause
					}
					return nil
				})
				d, err := Open(repairingOptions(fs, ""))
				isReplaced := err == nil && d.(*store).isPlaceholder()
				if isReplaced != (cause == syscall.EIO) || !isReplaced && !errors.Is(err, cause) {
					t.Errorf("%v of %s fails with %v: replaced: %v: %v", failing, part, cause, isReplaced, err)
				}
				if err == nil {
					noError(t, d.Close())
				}
			}
		}
	}
}

// TestCorruptInodeOfReplacedStore: the file cannot be removed, which must not stop the store that has replaced it.
func TestCorruptInodeOfReplacedStore(t *testing.T) {
	t.Parallel()
	thinned := newThinnedStore(t, true)
	thinned.fs.SetHook(func(_ memfs.Op, name string) error {
		if name == thinned.blob {
			return syscall.EBADMSG
		}
		return nil
	})
	for range 2 {
		s := openRepairing(t, thinned.fs, "")
		noError(t, errors.Join(putSynced(s), s.Close()))
	}
	if names, _ := thinned.fs.List("d/store-1"); len(names) != 1 {
		t.Errorf("the replaced store has the files %v", names)
	}
}

func TestBadSectorInOutgoingCheckpoint(t *testing.T) {
	t.Parallel()
	thinned := newThinnedStore(t, false)
	s := openRepairing(t, thinned.fs, "")
	c, err := s.Checkpoint()
	noError(t, err)
	defer c.Close()
	// A rewrite may have replaced thinned.blob by now.
	blob := c.Files()[slices.IndexFunc(c.Files(), func(f checkpoint.File) bool { return isBlob(f.Name) })]
	file, err := c.Open(blob)
	noError(t, err)
	defer file.Close()
	isRead := func(op memfs.Op, name string) bool { return op == memfs.OpReadAt && path.Base(name) == blob.Name }
	thinned.fs.SetHook((&memfs.Fault{N: 1, Err: syscall.EIO, Final: true, Match: isRead}).Hook)
	_, errRead := file.ReadAt(make([]byte, 1), 0)
	if _, err := s.Corruption(); errRead == nil || !errors.Is(err, balsa.ErrCorrupt) {
		t.Errorf("the read returns %v, and the corruption is %v", errRead, err)
	}
}
