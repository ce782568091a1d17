package offline

import (
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/settings/backuppolicy"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// roles turn a plan for member 1 into one in which that member has another part.
var roles = map[string]func(*recovery.Plan){
	"chosen": func(*recovery.Plan) {},
	"fenced": chooseOther,
	"rejoining": func(p *recovery.Plan) {
		chooseOther(p)
		p.Voters = []recovery.ID{1, 2}
	},
}

func chooseOther(p *recovery.Plan) {
	p.Reports = append(p.Reports, p.Chosen())
	p.Reports[1].Member, p.Survivor = 2, 2
}

// filesOf returns the contents of a directory, without the lock and the temporary files that a crash may leave.
func filesOf(dir string) map[string]string {
	files := map[string]string{}
	check(fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() && name != datadir.LockName && filepath.Ext(name) != ".new" {
			files[name] = string(must(os.ReadFile(filepath.Join(dir, name))))
		}
		return err
	}))
	return files
}

func expectFiles(t *testing.T, dir string, want map[string]string) {
	t.Helper()
	got := filesOf(dir)
	if !maps.Equal(got, want) {
		t.Fatalf("the files or their contents differ:\n%v\n%v", slices.Sorted(maps.Keys(got)),
			slices.Sorted(maps.Keys(want)))
	}
}

func abort(d *Dir, p *recovery.Plan) error {
	_, err := d.Abort(p, func() error { return nil })
	return err
}

func openMember(t *testing.T, d *Dir, store *kv.Store) (*balsa.Node[kv.Command, kv.Response], error) {
	return balsa.Open(t.Context(), balsa.Config{
		Dir: d.path, FS: writable, ID: 1, Join: 7, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
	}, teststore.Volatile(store))
}

// withCrashes calls run with a crash before each rename in turn, and afterCrash after each of them.
func withCrashes(run func() error, afterCrash func()) {
	original, budget := writable, 0
	defer func() { writable = original }()
	for ; ; budget = 1 {
		writable.FS = crashingFS{original, &budget}
		err := run()
		writable = original
		if !errors.Is(err, errCrash) {
			check(err)
			return
		}
		afterCrash()
	}
}

// TestAbortInterrupted stops Abort before each rename. No member may start on a mixture of both clusters' files.
func TestAbortInterrupted(t *testing.T) {
	long.Sweep(t)
	dir, _ := fixture(t, true)
	for name, assign := range roles {
		t.Run(name, func(t *testing.T) {
			d := openCopy(t, dir)
			before, p := filesOf(d.path), planFor(d, "2")
			assign(p)
			must(d.Apply(t.Context(), p, ApplyOptions{}))
			withCrashes(func() error { return abort(d, p) }, func() {
				s := must(datadir.Inspect(readOnly, d.path))
				isOld := s.Kind == datadir.Usable && s.ClusterID == 7
				isAborting := s.Kind == datadir.Recovering && s.InterruptedCommand() == "abort"
				if !isOld && !isAborting && s.Kind != datadir.Pending {
					t.Fatalf("after a crash: %+v", s)
				}
			})
			expectFiles(t, d.path, before)
			must(d.Apply(t.Context(), p, ApplyOptions{}))
		})
	}
}

// TestAbortOfAnInterruptedApply: the operator gives up after any step of the apply.
func TestAbortOfAnInterruptedApply(t *testing.T) {
	long.Sweep(t)
	dir, _ := fixture(t, true)
	d := openCopy(t, dir)
	before, p := filesOf(d.path), planFor(d, "2")
	roles["rejoining"](p)
	apply := func() error {
		_, err := d.Apply(t.Context(), p, ApplyOptions{})
		return err
	}
	withCrashes(apply, func() {
		interrupted := openCopy(t, d.path)
		check(abort(interrupted, p))
		expectFiles(t, interrupted.path, before)
	})
}

// TestAbortAfterStart: only a member that cannot have a write of the new cluster returns to the old one.
func TestAbortAfterStart(t *testing.T) {
	dir, _ := fixture(t, true)
	rehearse := func(p *recovery.Plan) { p.NewCluster, p.Voters = recovery.ID(lineage.Rehearsal(1)), []recovery.ID{1} }
	for name, test := range map[string]struct {
		assign func(*recovery.Plan)
		want   error
	}{
		"chosen": {roles["chosen"], ErrNotAbortable}, "rejoining": {roles["rejoining"], nil},
		"rehearsal": {rehearse, nil},
	} {
		t.Run(name, func(t *testing.T) {
			d := openCopy(t, dir)
			want, p := filesOf(d.path), planFor(d, "2")
			test.assign(p)
			must(d.Apply(t.Context(), p, ApplyOptions{}))
			check(must(openMember(t, d, memdisk.NewStore())).Close())
			if test.want != nil {
				want = filesOf(d.path)
			}
			if err := abort(d, p); !errors.Is(err, test.want) {
				t.Fatalf("got %v, want %v", err, test.want)
			}
			expectFiles(t, d.path, want)
		})
	}
}

// TestAbortKeepsOtherFences: a fence that this plan has not written shows a cluster that has served, or may have.
func TestAbortKeepsOtherFences(t *testing.T) {
	dir, _ := fixture(t, true)
	earlier := lineage.RecoveredID(7, 99)
	isFenced := func(d *Dir) bool { return must(datadir.Inspect(readOnly, d.path)).Kind == datadir.Fenced }
	for name, assign := range roles {
		d := openCopy(t, dir)
		check(host.Fence(writable, d.path, earlier))
		p := planFor(d, "2")
		assign(p)
		must(d.Apply(t.Context(), p, ApplyOptions{}))
		if check(abort(d, p)); !isFenced(d) {
			t.Errorf("%s: the fence of an earlier plan is gone", name)
		}
	}
	d := openCopy(t, dir)
	p := planFor(d, "2")
	p.Reports[0].Member, p.Survivor = 2, 2 // member 1 was declared dead, and has met the new cluster
	check(host.Fence(writable, d.path, uint64(p.NewCluster)))
	if err := abort(d, p); !errors.Is(err, ErrNotAbortable) || !isFenced(d) {
		t.Errorf("a member without a report: %v", err)
	}
}

// TestRecoveryKeepsTheBackupSettings: otherwise the new cluster would prune by the default retention.
func TestRecoveryKeepsTheBackupSettings(t *testing.T) {
	dir, _ := fixture(t, true)
	d := openCopy(t, dir)
	policy := backuppolicy.Policy{}.WithFlags(backuppolicy.Flags{URL: "/archive", Retention: 2160 * time.Hour})
	check(backuppolicy.Write(writable, d.path, policy, backuppolicy.Place{}))
	must(d.Apply(t.Context(), planFor(d, "2"), ApplyOptions{}))
	record, isOwn, err := backuppolicy.Read(readOnly, d.path)
	if err != nil || record.Policy != policy || isOwn {
		t.Errorf("got %+v, %v; it is the new cluster's own: %v", record, err, isOwn)
	}
}

// TestLeasesEndAfterALoss: with both voters' logs, a forced recovery loses nothing, and keeps the leases. A copy of a
// directory proves nothing.
func TestLeasesEndAfterALoss(t *testing.T) {
	dir, _ := fixture(t, true)
	for _, c := range []struct{ isOriginal, isReverted, keepsLeases, ends bool }{
		{isOriginal: true}, {isOriginal: true, isReverted: true, ends: true}, {ends: true}, {keepsLeases: true},
	} {
		d := openCopy(t, dir)
		if c.isOriginal {
			must(datadir.NextEpoch(writable, d.path, 1))
			check(datadir.MarkOriginal(writable, d.path))
		}
		p := planFor(d, "2")
		p.Reports[0].Corrupt, p.Reports[0].Stopped, p.KeepLeases = false, c.isReverted, c.keepsLeases
		must(d.Apply(t.Context(), p, ApplyOptions{}))
		store := memdisk.NewStore()
		node := must(openMember(t, d, store))
		must(node.Read(t.Context(), balsa.Linearizable))
		_, exists := store.Lease(1)
		if isEnding := store.IsEnding(1); !exists || isEnding != c.ends {
			t.Errorf("%+v: the lease exists: %v, and is ending: %v", c, exists, isEnding)
		}
		check(node.Close())
	}
}
