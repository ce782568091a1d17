package repair

import (
	"bytes"
	"log/slog"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/crashes"
	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/resume"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// diskWithGroup has group 1, with a vote, the entries from first to 9, and a snapshot of entry 3.
func diskWithGroup(t *testing.T, first raft.Index) *memfs.FS {
	disk := memfs.New()
	d := openDir(t, disk)
	appendEntries(t, d, 9)
	members := raft.AppendConfiguration(nil, raft.NewConfiguration(1, 2, 3))
	w, err := d.snapshots.Create(snapshot.Meta{Group: 1, Index: 3, Term: 2, Configuration: members})
	noError(t, err)
	noError(t, w.Commit())
	noError(t, d.log.Append([]wal.Save{{Group: 1, HardState: vote, First: first, BaseTerm: 2}}))
	noError(t, d.log.Close())
	return disk
}

func repairMetadata(t *testing.T, disk *memfs.FS) {
	d := New(Config{FS: disk, Dir: "data", ID: 1, Logger: slog.New(slog.DiscardHandler)}, member{})
	noError(t, d.RepairMetadata())
}

// join does what a start and a Join of group 1 do.
func join(t *testing.T, disk *memfs.FS) (*Dir, directory.Tombstone) {
	repairMetadata(t, disk)
	d := openDir(t, disk)
	noError(t, d.RepairSnapshots(Group{ID: 1, Interrupted: func() error { return nil }}))
	tombstone, err := d.PrepareRejoin(1)
	noError(t, err)
	return d, tombstone
}

// expectGroupOrTombstone checks that each disk has either all of diskWithGroup, or only its tombstone.
func expectGroupOrTombstone(t *testing.T, disks []*memfs.FS) {
	t.Helper()
	for i, disk := range disks {
		d, tombstone := join(t, disk)
		log, snapshots := d.log.Group(1), len(d.snapshots.List(1))
		isWhole := log.HardState == vote && log.LastIndex == 9 && snapshots == 1
		isGone := log.LastIndex == 0 && snapshots == 0
		isRemembered := tombstone.HardState == vote && tombstone.LastIndex == 9
		if tombstone.IsEmpty() != isWhole || !isWhole && !(isGone && isRemembered) {
			t.Fatalf("crash %d: the log %+v, %d snapshots, and the tombstone %+v", i, log, snapshots, tombstone)
		}
	}
}

func TestPowerFailureDuringRemovalAndRejoin(t *testing.T) {
	disks := crashes.During(diskWithGroup(t, 4), func(disk *memfs.FS) {
		d := openDir(t, disk)
		tombstone, err := d.TombstoneOf(1)
		noError(t, err)
		noError(t, d.markRemoved(1, &tombstone)) // as a Remove that has failed to delete anything
		_, err = d.PrepareRejoin(1)
		noError(t, err)
	})
	expectGroupOrTombstone(t, disks)
	for _, disk := range disks {
		removed, _, err := directory.ReadRemoved(disk, "data")
		noError(t, err)
		expect(t, "groups that the next start would delete", len(removed), 0)
	}
}

// TestPowerFailureAfterAKilledRemoval: the start in between may find a tombstone that is not durable.
func TestPowerFailureAfterAKilledRemoval(t *testing.T) {
	remove := func(disk *memfs.FS) { noError(t, openDir(t, disk).Remove(1)) }
	expectGroupOrTombstone(t, crashes.Twice(diskWithGroup(t, 4), remove, func(disk *memfs.FS) { openDir(t, disk) }))
}

// TestPowerFailureWhileALogIsSetAside: the snapshot that the log needs is lost, and an older one is left.
func TestPowerFailureWhileALogIsSetAside(t *testing.T) {
	expectGroupOrTombstone(t, crashes.During(diskWithGroup(t, 7), func(disk *memfs.FS) { join(t, disk) }))
}

func TestRemoveAfterAFailedTombstone(t *testing.T) {
	disk := diskWithGroup(t, 4)
	d := openDir(t, disk)
	isCreate := func(op memfs.Op, _ string) bool { return op == memfs.OpCreate }
	disk.SetHook((&memfs.Fault{N: 1, Err: syscall.EIO, Match: isCreate}).Hook)
	expect(t, "the first call fails", d.Remove(1) != nil, true)
	noError(t, d.Remove(1))
	expectGroupOrTombstone(t, []*memfs.FS{disk.KillClone()})
}

// TestPowerFailureWhileStaleCopiesAreDropped: 0.2.0 has run, and has deleted a tombstone but not its copy.
func TestPowerFailureWhileStaleCopiesAreDropped(t *testing.T) {
	disk := diskWithGroup(t, 4)
	d := openDir(t, disk)
	noError(t, d.Remove(1))
	noError(t, datadir.RemoveAll(disk, d.removedDir()))
	files := datadir.Files()
	epoch := files[len(files)-1]
	noError(t, epoch.Write(disk, "data", []byte("earlier.")))
	noError(t, datadir.WriteFile(disk, "data/"+epoch.Name, bytes.NewReader(epoch.Encode([]byte("later...")))))
	for _, crashed := range crashes.During(disk, func(disk *memfs.FS) { repairMetadata(t, disk) }) {
		repairMetadata(t, crashed)
		tombstones, err := datadir.List(crashed, d.removedDir())
		noError(t, err)
		if _, err := crashed.Open("data/" + datadir.SummaryName); err == nil || len(tombstones) > 0 {
			t.Fatalf("stale files are left:\n%v", crashed)
		}
	}
}

// TestPowerFailureDuringResume: it rebuilds an intact WAL, which must lose nothing, and outrun what any peer has seen.
func TestPowerFailureDuringResume(t *testing.T) {
	floor := resume.Floor{Term: vote.CurrentTerm, Position: 1 << 40}
	options := wal.Options{ID: 1, SegmentBytes: 64 << 10, Summary: "data/" + datadir.SummaryName}
	for _, disk := range crashes.Kills(diskWithGroup(t, 4), func(disk *memfs.FS) {
		log, err := openDir(t, disk).Resume(options, floor, datadir.Stopped{Reverts: []datadir.Revert{{Position: 9}}})
		noError(t, err)
		expect(t, "beyond the floor", log.Position() > floor.Position, true)
	}) {
		d, _ := join(t, disk.CrashClone(memfs.CrashConfig{}))
		expect(t, "the last index", d.log.Group(1).LastIndex, 9)
	}
}
