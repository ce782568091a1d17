package restore

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testrestore"
	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/server/storemachine"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/internal/store/revclock"
	"github.com/balsa-raft/balsa/vfs"
)

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// member is one of two, so that the cluster ID is not random.
func member(t *testing.T, id balsa.NodeID) node.Config {
	return node.Config{
		Dir: filepath.Join(t.TempDir(), "new", "data"), ID: id,
		Members: []node.Member{{ID: 1, Address: "127.0.0.1:1"}, {ID: 2, Address: "127.0.0.1:2"}},
	}
}

// applying is a source that applies commands to an empty store.
func applying(commands ...kv.Command) source {
	return func(w *workspace) (*kv.Store, error) {
		s, err := w.open()
		if err != nil {
			return nil, err
		}
		return s, s.Apply(func(yield func(balsa.Entry[kv.Command, kv.Response]) bool) {
			for i, c := range commands {
				yield(balsa.NewEntry[kv.Command, kv.Response](balsa.Index(i+7), 3, c, nil))
			}
		})
	}
}

func put(value string) kv.Command {
	return kv.Command{Put: &kv.PutRequest{Key: []byte("key"), Value: bytes.Repeat([]byte(value), 200)}}
}

// TestOldMembersAreForgotten: the new cluster must not list the old one's members, or wait for its lessor.
func TestOldMembersAreForgotten(t *testing.T) {
	config, store := member(t, 1), teststore.New(t)
	_, err := run(t.Context(), config, Options{Continuation: Continuation{IsExactCopy: true}}, applying(
		kv.Command{Publish: &kv.MemberAttributes{ID: 5, Name: "old"}},
		kv.Command{KeepLeases: &kv.KeepLeasesRequest{Member: 5, Token: 9}}))
	check(t, err)
	_, err = node.LoadDataDir(config, storemachine.New(store))
	check(t, err)
	if len(store.Members()) != 0 || store.Keeper() != (kv.Keeper{}) {
		t.Errorf("members %v, lessor %v", store.Members(), store.Keeper())
	}
}

// TestNewHistoryIsTheDefault: only a named option keeps the leases or the revisions.
func TestNewHistoryIsTheDefault(t *testing.T) {
	grant := kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: 1, TTL: 60}}
	for h, want := range map[Continuation][2]bool{
		{}: {true, true}, {Raise: 5}: {true, true}, {KeepLeases: true}: {true, false}, {IsExactCopy: true}: {},
	} {
		config, store := member(t, 1), teststore.New(t)
		_, err := run(t.Context(), config, Options{Continuation: h}, applying(grant))
		check(t, err)
		_, err = node.LoadDataDir(config, storemachine.New(store))
		check(t, err)
		if got := [2]bool{store.NewHistoryStatus().IsDue(), store.IsEnding(1)}; got != want {
			t.Errorf("%+v: a new history is due, and the lease has ended: %v, want %v", h, got, want)
		}
	}
	tooHigh := Options{Continuation: Continuation{Raise: revclock.Limit}}
	if _, err := run(t.Context(), member(t, 1), tooHigh, applying()); !errors.Is(err, ErrRaiseTooLarge) {
		t.Errorf("a bump to 15 digits: %v", err)
	}
}

// The cluster ID is a hash of the whole state, so this compares the state with that of testrestore.Restore.
func TestSameStateAsThePlainRestore(t *testing.T) {
	t.Parallel()
	packed, err := os.ReadFile("../backup/testdata/3.7.3-folder.tar.gz")
	check(t, err)
	etcd := released.Unpack(t, packed)
	inStore := member(t, 1)
	exact, raised := Continuation{IsExactCopy: true}, Continuation{Raise: 5}
	_, err = FromSnapshot(t.Context(), inStore, Snapshot{Path: etcd}, Options{Continuation: exact, soleCopy: true})
	check(t, err)
	seen := map[uint64]bool{}
	for _, o := range []Options{{soleCopy: true}, {Continuation: exact}, {Continuation: raised}} {
		store, _, err := backup.Read(etcd, backup.Options{})
		check(t, err)
		first := member(t, 1)
		err = testrestore.Restore(first, store, testrestore.Options{Raise: o.Raise, IsExactCopy: o.IsExactCopy})
		check(t, err, store.Close())
		want, _, _ := balsa.DataDirOwner(first.Dir)
		for _, path := range []string{etcd, inStore.Dir} {
			second := member(t, 2)
			got, err := FromSnapshot(t.Context(), second, Snapshot{Path: path}, o)
			check(t, err)
			f, err := node.InspectDataDir(second)
			if err != nil || got.Cluster != want || seen[want] || f.StateElsewhere != o.soleCopy {
				t.Errorf("%+v: got %+v, %v, %v; want cluster %x", o, got, f, err, want)
			}
		}
		seen[want] = true
	}
}

// A small state gets a full snapshot. Its members must form one cluster with those that got only the store.
func TestSmallFileGivesTheSameState(t *testing.T) {
	t.Parallel()
	packed, err := os.Open("../backup/testdata/3.7.3-snapshot.gz")
	check(t, err)
	defer packed.Close()
	r, err := gzip.NewReader(packed)
	check(t, err)
	saved, err := io.ReadAll(r)
	file := Snapshot{Path: filepath.Join(t.TempDir(), "saved.db")}
	check(t, err, os.WriteFile(file.Path, saved, 0o600))
	for _, h := range []Continuation{{}, {IsExactCopy: true}, {Raise: 5, KeepLeases: true}} {
		o := Options{Continuation: h}
		got, err := FromSnapshot(t.Context(), member(t, 1), file, o)
		check(t, err)
		o.soleCopy = true
		want, err := FromSnapshot(t.Context(), member(t, 2), file, o)
		check(t, err)
		if got.Cluster != want.Cluster || got.Content != want.Content {
			t.Errorf("%+v: got %+v, want %+v", h, got, want)
		}
	}
}

func TestOnlyDataDeterminesTheClusterID(t *testing.T) {
	t.Parallel()
	cluster := func(commands ...kv.Command) uint64 {
		r, err := run(t.Context(), member(t, 1), Options{soleCopy: true}, applying(commands...))
		check(t, err)
		return r.Cluster
	}
	want := cluster(put("a"))
	if cluster(put("b")) == want {
		t.Error("another value gives the same cluster ID")
	}
	if cluster(put("a"), kv.Command{KeepLeases: &kv.KeepLeasesRequest{Member: 9, Token: 9}},
		kv.Command{Publish: &kv.MemberAttributes{ID: 9, Name: "old"}}) != want {
		t.Error("the store still names a member of the old cluster")
	}
}

func TestInterruptedRestore(t *testing.T) {
	long.Sweep(t)
	t.Parallel()
	config := member(t, 1)
	rejected := func() {
		if _, err := FromSnapshot(t.Context(), config, Snapshot{Path: "missing"}, Options{}); err == nil {
			t.Fatal("restored a missing file")
		}
	}
	rejected()
	if _, err := os.Stat(filepath.Dir(config.Dir)); err == nil {
		t.Error("a rejected source left a directory")
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o := Options{soleCopy: true, Verifying: func(_, _ int64) { cancel() }}
	if _, err := run(ctx, config, o, applying(put("a"))); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	rejected()
	s, err := datadir.InspectWithEtcd(vfs.OS(), config.Dir)
	if s.Kind != datadir.Restoring || CheckNoManual(s.Dir) == nil {
		t.Errorf("the directory is not marked: %v, %v", s.Kind, err)
	}
	// 0.3.0 restores in place. A kill before its last step leaves everything but the final identity.
	check(t, os.RemoveAll(s.Dir))
	killed := member(t, 1)
	_, err = run(t.Context(), killed, o, applying(put("a"), put("a")))
	for _, name := range []string{storeDir, "wal", "snapshots"} {
		check(t, err, os.Rename(filepath.Join(killed.Dir, "member", name), filepath.Join(config.Dir, name)))
	}
	partial := datadir.Manifest{
		Identity: datadir.Identity{ClusterID: 1, Member: 1}, PreviousIDs: []uint64{1}, Restoring: true,
	}
	check(t, partial.Write(vfs.OS(), config.Dir))
	r, err := run(t.Context(), config, o, applying(put("b")))
	if err != nil || r.Revision != 2 {
		t.Fatalf("the rerun: %+v, %v", r, err)
	}
	if _, err := run(t.Context(), config, o, applying()); !errors.Is(err, balsa.ErrDataDirNotEmpty) {
		t.Errorf("a restore into a complete directory: %v", err)
	}
	_, err = FromSnapshot(t.Context(), member(t, 1), Snapshot{Path: config.Dir}, o)
	check(t, err)
}

func TestRestoreIntoEmptyVolumes(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"wal", "snapshots", "store"} {
		config, volume := member(t, 1), filepath.Join(t.TempDir(), "volume")
		check(t, os.MkdirAll(config.Dir, 0o700), os.Symlink(volume, filepath.Join(config.Dir, name)))
		restore := func() error {
			_, err := run(t.Context(), config, Options{soleCopy: true}, applying(put("a")))
			return err
		}
		if err := restore(); !errors.Is(err, balsa.ErrDataDirNotEmpty) {
			t.Fatalf("%s is a dangling link: %v", name, err)
		}
		old := filepath.Join(volume, "old")
		check(t, os.MkdirAll(filepath.Join(volume, "lost+found"), 0o700), os.WriteFile(old, nil, 0o600))
		if err := restore(); !errors.Is(err, balsa.ErrDataDirNotEmpty) {
			t.Fatalf("%s has a file: %v", name, err)
		}
		check(t, os.Remove(old), restore())
		if files, err := os.ReadDir(volume); len(files) < 2 {
			t.Errorf("the volume of %s has %v, %v; want lost+found and the new files", name, files, err)
		}
		_, err := FromSnapshot(t.Context(), member(t, 1), Snapshot{Path: config.Dir}, Options{soleCopy: true})
		check(t, err)
	}
}

// TestBump: an archive's revision counts only if it is ahead of the clock.
func TestBump(t *testing.T) {
	const step, ahead = revclock.Margin, revclock.Limit - 100*revclock.Margin
	for _, c := range []struct{ revision, above, want int64 }{
		{4, 0, 0}, {4, 7, 0}, {4, step + 7, 0},
		{ahead + 4, ahead + 7, step}, {ahead + 4, ahead + step + 7, 2 * step}, {4, ahead + 7, ahead + step},
	} {
		if got := Bump(c.revision, c.above); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestOriginAndDrill(t *testing.T) {
	t.Parallel()
	for _, drill := range []bool{false, true} {
		config := member(t, 1)
		r, err := run(t.Context(), config, Options{Drill: drill, soleCopy: true}, applying(put("a")))
		check(t, err)
		s, err := datadir.InspectWithEtcd(vfs.OS(), config.Dir)
		want := datadir.Origin{Kind: datadir.FromBackup, Revision: 2}
		if s.Origin != want || s.ClusterID != r.Cluster ||
			lineage.IsDrill(s.ClusterID) != drill || s.Kind != datadir.Usable {
			t.Errorf("drill %v: %+v, %v", drill, s, err)
		}
	}
}

func TestCorruptStoreFailsVerification(t *testing.T) {
	t.Parallel()
	config := member(t, 1)
	_, err := run(t.Context(), config, Options{soleCopy: true}, func(w *workspace) (*kv.Store, error) {
		s, err := applying(put("a"))(w)
		check(t, err)
		check(t, s.Sync())
		blobs, _ := filepath.Glob(w.path("store/*/*.blob"))
		b, err := os.ReadFile(blobs[0])
		b[3]++
		check(t, err, os.WriteFile(blobs[0], b, 0o600))
		return s, nil
	})
	if _, _, unusable := balsa.DataDirOwner(config.Dir); !errors.Is(err, balsa.ErrCorrupt) || unusable == nil {
		t.Errorf("the restore: %v; the directory: %v", err, unusable)
	}
}
