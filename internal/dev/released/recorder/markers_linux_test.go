package recorder

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// Markers for the contents of files. docs/internals/formats.md has the offsets.
const (
	forcedUnfinished = "identity 32 03000000"
	forced           = "identity 32 02000000"
	restoring        = "identity 32 04000000"
	noWitness        = "alone 8 0000000000000000"
	reverted         = "stopped 32 01000000"
	lostWrite        = "stopped 32 0000000001000000"
	diverged         = "stopped 32 000000000000000001000000"
	repairTombstone  = "removed/*.joined 0 42414c5341525031" // BALSARP1
)

var (
	peers   = []string{m1, m2}
	restart = released.Start{Name: "restart"}
)

// restartTo is a restart without peers, after which the data directory has these markers.
func restartTo(after ...released.Marker) released.Start {
	return released.Start{Name: "restart", After: after}
}

// rejoinTo is a restart beside both peers.
func rejoinTo(after ...released.Marker) released.Start {
	return released.Start{Name: "with-peers", Peers: peers, After: after}
}

func replaceTo(after ...released.Marker) released.Start {
	return released.Start{Name: "auto-replace", Peers: peers, Flags: "--auto-replace", After: after}
}

// keptDespiteReplace is a start with --auto-replace on a directory that may have the last copy of something.
func keptDespiteReplace(m released.Marker) released.Start {
	return released.Start{Name: "auto-replace", Flags: "--auto-replace", After: markers{m}}
}

func forceTo(after ...released.Marker) released.Start {
	return released.Start{Name: "force-new-cluster", Flags: "--force-new-cluster", After: after}
}

func TestOrdinaryFiles(t *testing.T) {
	t.Parallel()
	record(t, "sole-member", "The only member of a cluster was killed.",
		markers{"identity", "epoch", "founders", "mirror/identity", "single", noWitness, "history", "wal-summary",
			"store/current", "store/scrub", "timeline", "lock", "balsa-release"},
		starts{restart}, func(s *scene) {
			s.bootstrap("", m0)
			s.stop(m0)
			s.running[m0] = s.Start(s.t, s.server(m0)+" --scrub-interval=1s")
			s.awaitReady(m0)
			s.put(m0, "third")
			s.awaitMarkers()
		})
	record(t, "timeline", "The only member was stopped after it had recorded metrics.", markers{"timeline"},
		starts{restartTo("timeline")}, func(s *scene) {
			s.bootstrap("", m0)
			time.Sleep(5 * time.Second) // it takes a sample every 2 seconds
			s.stop(m0)
		})
	record(t, "voter", "All three members were killed.", markers{"identity", "founders", "!alone"},
		starts{rejoinTo()}, func(s *scene) { s.bootstrap("", m0, m1, m2) })
	record(t, "mirror-only", "The identity file was deleted.", markers{"mirror/identity", "!identity"},
		starts{restartTo("identity")}, func(s *scene) {
			s.bootstrap("", m0)
			s.stop(m0)
			s.wipe(memberFile(m0, "identity"))
		})
	record(t, "single", "The first start was killed before it stored any group.", markers{"single", "!founders"},
		starts{restartTo("founders")}, func(s *scene) {
			s.define(m0, m0)
			s.interrupt(s.server(m0))
		})
	record(t, "probe", "A joining server was killed while it checked that it can write.", markers{"probe", "!identity"},
		starts{{Name: "with-peers", Peers: []string{m1}, After: markers{"identity", "!probe"}}}, func(s *scene) {
			s.bootstrap("", m1)
			s.defineJoiner(m0, m1)
			s.interruptAfter("openat", s.server(m0))
		})
}

func TestStoreOwner(t *testing.T) {
	t.Parallel()
	const owner = "store/owner"
	record(t, "store-foreign", "The member was given the store of another cluster, which has the same entries.",
		markers{owner}, starts{restartTo(owner)}, func(s *scene) {
			s.bootstrap("", m1)
			s.stop(m1)
			s.bootstrap("", m0)
			s.stop(m0)
			s.wipe(memberFile(m0, "store"))
			s.copy(s.path(memberFile(m1, "store")), s.path(memberFile(m0, "store")))
		})
}

func TestReplica(t *testing.T) {
	t.Parallel()
	const served = "served 0 42414c5341535631" // BALSASV1
	record(t, "served", "A replica was stopped at revision 4, after a user was added.", markers{served},
		starts{{Name: "with-peers", Peers: []string{m1}, After: markers{served}}}, func(s *scene) {
			s.bootstrap("", m1)
			s.joinReplica(m0, m1)
			s.Run(s.t, "user add ann --no-password --endpoints="+clientURL(m1))
			s.put(m1, "third")
			s.stop(m0)
		})
	replaced := released.Start{Name: "with-peers", Peers: []string{m1}, After: markers{"!discarding", "store/current"}}
	unreplaced := released.Start{Name: "without-flag", Flags: "--auto-replace=false", After: markers{"discarding"}}
	recordStages(t, "discard", "A replica with a full disk was killed while it deleted its data.", []stage{
		{"marked", markers{"discarding", "identity", "wal/wal-*", "store/current"}},
		{"wal-deleted", markers{"discarding", "identity", "!wal/wal-*", "store/current"}},
		{"deleted", markers{"discarding", "identity", "!wal/wal-*", "!store", "!corrupt"}},
	}, starts{replaced, unreplaced}, (*scene).outgrowDisk)
}

// outgrowDisk runs the replica m0 on a small disk, fills that, and interrupts the replica.
func (s *scene) outgrowDisk() {
	disk := s.path(m0)
	s.check(os.Mkdir(disk, 0o700))
	s.check(syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=200m"))
	defer syscall.Unmount(disk, syscall.MNT_DETACH)
	s.bootstrap("", m1)
	s.joinReplica(m0, m1)
	s.fixture.Flags[m0] += " --auto-replace"
	s.put(m1, "third")
	s.stop(m0)

	// A replica deletes its data only if that is what fills the disk. Real keys would make the fixture too large.
	filler := memberFile(m0, "copies/filler")
	s.check(os.MkdirAll(s.path(filepath.Dir(filler)), 0o700))
	if err := os.WriteFile(s.path(filler), make([]byte, 200<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		s.t.Fatalf("the disk is not full: %v", err)
	}
	s.interrupt(s.server(m0))
	s.wipe(filepath.Dir(filler))
	putBack := s.save(m0)
	s.check(syscall.Unmount(disk, 0))
	putBack()
}

// bootstrapWithWALDisk bootstraps a cluster in which m0 has its WAL on another file system. It then kills all members,
// and moves that WAL into the data directory, since no link may lead out of a fixture.
func (s *scene) bootstrapWithWALDisk(names ...string) {
	disk, err := os.MkdirTemp("/dev/shm", "balsa")
	s.check(err)
	defer os.RemoveAll(disk)
	s.check(os.Mkdir(s.path(m0), 0o700))
	s.check(os.Symlink(disk, s.path("m0/wal")))
	s.bootstrap("", names...)
	s.kill(names...)
	s.wipe("m0/wal")
	s.copy(disk, s.path("m0/wal"))
}

func TestWALOnItsOwnDisk(t *testing.T) {
	t.Parallel()
	const second = "wal/wal-summary.tmp"
	record(t, "wal-disk", "The only member was killed, and its WAL was moved from its own disk.",
		markers{second, "wal-summary"}, starts{restart}, func(s *scene) { s.bootstrapWithWALDisk(m0) })
	record(t, "wal-disk-corrupt", "All three members were killed, and a bit of a WAL on its own disk was flipped.",
		markers{second, "wal-summary"}, starts{rejoinTo("corrupt/wal-*/summary")}, func(s *scene) {
			s.bootstrapWithWALDisk(m0, m1, m2)
			s.flipBit("m0/wal/wal-*", "value of first")
		})
}

func TestForcedNewCluster(t *testing.T) {
	t.Parallel()
	survive := func(s *scene) {
		s.bootstrap("", m0, m1, m2)
		s.kill(m0, m1, m2)
	}
	record(t, "identity-unfinished", "--force-new-cluster was killed before it changed the log.",
		markers{forcedUnfinished}, starts{restart, forceTo(forced)}, func(s *scene) {
			survive(s)
			s.interrupt(s.server(m0) + " --force-new-cluster")
		})
	record(t, "identity-forced", "The last start had --force-new-cluster.",
		markers{forced}, starts{restartTo("!" + forced), forceTo(forced)}, func(s *scene) {
			survive(s)
			s.running[m0] = s.Start(s.t, s.server(m0)+" --force-new-cluster")
			s.awaitReady(m0)
			s.put(m0, "third")
		})
}

// backUp leaves only the file backup.db, with the keys of a cluster.
func (s *scene) backUp() {
	s.bootstrap("", m0)
	s.Run(s.t, "snapshot save backup.db --endpoints="+clientURL(m0))
	s.stop(m0)
	s.wipe(m0)
}

// restoreCluster starts a cluster from a backup. Its log starts after a snapshot, as if it had been compacted.
func (s *scene) restoreCluster(flags string, names ...string) {
	s.backUp()
	for _, name := range names {
		s.define(name, names...)
		s.fixture.Flags[name] += flags
		s.Run(s.t, "snapshot restore backup.db "+identityFlags(name, names...))
	}
	s.wipe("backup.db")
	s.start(names...)
	s.put(names[0], "third")
}

// archive leaves only the directory archive, with the keys of a cluster in a full backup and in the log after it.
func (s *scene) archive() {
	s.runWithArchive()
	s.wipe(m0)
}

// runWithArchive is like archive, but also leaves the stopped member.
func (s *scene) runWithArchive() {
	s.bootstrap("", m0)
	s.stop(m0)
	s.fixture.Flags[m0] += " --backup-url=./archive"
	s.start(m0)
	s.awaitFullBackup()
	s.put(m0, "third")
	s.stop(m0) // which archives the rest of the log
}

func (s *scene) awaitFullBackup() {
	s.t.Helper()
	proctest.Await(s.t, "a full backup", func() bool {
		manifests, _ := filepath.Glob(s.path("archive/full/*"))
		return len(manifests) > 0
	})
}

func TestRestore(t *testing.T) {
	t.Parallel()
	const staging = "auto-restore/manual/new/"
	fromFile := "snapshot restore backup.db " + identityFlags(m0, m0)
	record(t, "identity-restoring", "balsa snapshot restore was killed.", markers{staging + restoring},
		starts{restartTo(staging + restoring), {Name: "restore-again", Command: fromFile}}, func(s *scene) {
			s.backUp()
			s.interrupt(fromFile)
		})
	record(t, "restored", "balsa snapshot restore has completed, and the member has never started.",
		markers{"identity 32 00000000", "founders", "snapshots/snap-*", "!epoch"},
		starts{restart, {Name: "memory-store", Flags: "--store=memory"}}, func(s *scene) {
			s.backUp()
			s.Run(s.t, fromFile)
			s.wipe("backup.db")
		})
	fromDir := "snapshot restore source " + identityFlags(m0, m0)
	const scratch = staging + "restore.tmp"
	record(t, "restore-tmp", "balsa snapshot restore was killed while it read the data directory source.",
		markers{scratch},
		starts{restart, {Name: "restore-again", Command: fromDir, After: markers{"!" + scratch}}}, func(s *scene) {
			s.restoreCluster("", m1)
			s.defineJoiner(m0, m1)
			s.start(m0) // from a checkpoint, so that its keys are only in its store
			s.stop(m0, m1)
			s.check(os.Rename(s.path(m0), s.path("source")))
			s.define(m0, m0)
			s.interrupt(fromDir)
		})
	record(t, "archive-origin", "balsa backup restore has completed.", markers{"origin"},
		starts{restartTo("origin")}, func(s *scene) {
			s.archive()
			s.Run(s.t, "backup restore archive "+identityFlags(m0, m0))
		})
}

// TestRestoreNote records the note of a restore that has ignored ETCD_DATA_DIR. It has an absolute path, which only a
// test of its own can relocate.
func TestRestoreNote(t *testing.T) {
	t.Parallel()
	record(t, "restore-note", "etcdutl snapshot restore has run in the directory elsewhere, with ETCD_DATA_DIR=m0.",
		markers{"/../.m0.balsa-restore", "/../elsewhere/m0.etcd/member/identity"}, nil, func(s *scene) {
			s.backUp()
			etcdutl := filepath.Join(s.t.TempDir(), "etcdutl")
			s.check(os.Symlink(s.Binary, etcdutl))
			s.check(os.Mkdir(s.path("elsewhere"), 0o700))
			cmd := exec.Command(etcdutl, "snapshot", "restore", "../backup.db", "--name="+m0,
				"--initial-cluster="+m0+"="+peerURL(m0), "--initial-advertise-peer-urls="+peerURL(m0))
			cmd.Dir, cmd.Env = s.path("elsewhere"), []string{"ETCD_DATA_DIR=" + s.path(m0)}
			s.check(proctest.Start(s.t, cmd).Wait())
			s.wipe("backup.db")
		})
}

// TestArchiveTrial records the objects of an archive that are not part of a backup.
func TestArchiveTrial(t *testing.T) {
	t.Parallel()
	const trial, signal = "../archive/log/*/*-trial", "../archive/owner/signal-*"
	restore := released.Start{Name: "restore", Command: "backup restore archive " + identityFlags(m0, m0)}
	record(t, "archive-trial", "The only member was killed before it deleted its trial object, and then lost its disk.",
		markers{trial, signal}, starts{restore}, func(s *scene) {
			s.runWithArchive()
			s.interrupt(s.server(m0))
			s.wipe(m0)
		})
}

func TestSnapshotTransfer(t *testing.T) {
	t.Parallel()
	record(t, "offers", "The leader was killed with a full snapshot for a joining member.", markers{"offers/snap-*"},
		starts{restart}, func(s *scene) {
			s.restoreCluster("", m0)
			s.stop(m0)
			s.defineJoiner(m1, m0)
			s.fixture.Flags[m1] += " --store=memory"
			s.launch(m1)
			s.interrupt(s.server(m0))
		})
	withLeader := released.Start{Name: "with-peers", Peers: []string{m1}}
	join := func(s *scene) {
		s.restoreCluster("", m1)
		s.defineJoiner(m0, m1)
		s.interrupt(s.server(m0))
	}
	record(t, "checkpoint-partial", "A joining member was killed while it received the leader's files.",
		markers{"snapshots/ckpt-*.part", "!snapshots/snap-*"}, starts{withLeader}, join)
	record(t, "checkpoint-received", "A joining member was killed before it restored the leader's files.",
		markers{"snapshots/ckpt-*.header", "snapshots/ckpt-*.0", "snapshots/snap-*[0-9a-f]", "store/store-2"},
		starts{withLeader, forceTo()}, join)
}

// revert puts an older copy of m0 back, while its peers run.
func (s *scene) revert() {
	s.bootstrap("", m0, m1, m2)
	s.stop(m0)
	revert := s.save(m0)
	s.start(m0)
	s.put(m0, "third")
	s.stop(m0)
	revert()
}

func TestStoppedMembers(t *testing.T) {
	t.Parallel()
	record(t, "stopped-reverted", "The member was started from an older copy of its directory.", markers{reverted},
		starts{restartTo(reverted), replaceTo("!stopped", "corrupt/replaced/stopped"), forceTo()}, func(s *scene) {
			s.revert()
			s.launch(m0)
			s.awaitExit(m0)
		})
	record(t, "stopped-lost-write", "A reverted member has helped to elect a leader that lacks this member's write.",
		markers{lostWrite}, starts{restartTo(lostWrite), keptDespiteReplace(lostWrite), forceTo()}, func(s *scene) {
			s.bootstrap("", m0, m1, m2)
			s.stop(m1, m2)
			revert := s.save(m1)
			s.start(m1)
			s.put(m0, "third")
			s.stop(m0, m1)
			revert()
			s.start(m1, m2)
			s.Put(s.t, m2, "other history", "")
			s.stop(m1, m2)
			s.start(m1, m2) // a newer term, so that m0 cannot win an election
			s.Run(s.t, "move-leader m2 --endpoints="+clientURL(m1))
			s.launch(m0)
			s.awaitExit(m0)
		})
	record(t, "stopped-diverged", "The member was given a store that has applied another entry at the same index.",
		markers{diverged}, starts{restartTo(diverged), keptDespiteReplace(diverged)}, (*scene).diverge)
	record(t, "alone-witness", "The first member lost its directory, bootstrapped again, and met the second one.",
		markers{"alone", "!" + noWitness}, starts{restartTo("alone")}, func(s *scene) {
			s.bootstrap("", m0)
			s.defineJoiner(m1, m0)
			s.start(m1)
			s.running[m1].Signal(syscall.SIGSTOP)
			s.kill(m0)
			s.wipe(m0)
			s.start(m0)
			s.running[m1].Signal(syscall.SIGCONT)
			s.awaitExit(m0)
		})
	record(t, "fenced", "The member was declared dead in a recovery, and has met the new cluster.",
		markers{"fenced", "!recovery*"}, starts{restartTo("fenced"), forceTo()}, func(s *scene) {
			s.Run(s.t, s.planRecovery(m1, "m0,m2"))
			s.wipe("plan.json")
			s.start(m1)
			s.launch(m0)
			s.awaitExit(m0)
		})
}

// TestDuplicateBootstrap interrupts datadir.SetAside.
func TestDuplicateBootstrap(t *testing.T) {
	t.Parallel()
	const kept = "before-*-*/"
	const about = "The first member lost its directory, bootstrapped again, acknowledged the key duplicate, and met " +
		"the other two. Its next start, with --auto-replace, was killed."
	recordStages(t, "duplicate", about, []stage{
		{"moving", markers{"alone", "identity", kept + "wal/wal-*", "store"}},
		{"identity-removed", markers{"alone", "!identity", kept + "store/current"}},
		{"rejoined", markers{"!alone", "identity", "wal/wal-*", kept + "alone"}},
	}, starts{replaceTo("!alone", kept+"identity", kept+"wal/wal-*", kept+"store/current")}, func(s *scene) {
		s.bootstrap("", m0)
		for _, name := range peers {
			s.defineJoiner(name, m0)
			s.start(name)
		}
		proctest.Await(s.t, "three voters", func() bool {
			members, err := s.Post(m0, "/v3/cluster/member/list", `{"linearizable": true}`)
			return err == nil && !strings.Contains(members, "isLearner")
		})
		s.put(m0, "third")
		s.kill(m0, m1, m2)
		s.wipe(m0)
		s.start(m0)
		s.Put(s.t, m0, "duplicate", "only in the second cluster")
		s.start(peers...)
		s.awaitExit(m0)
		s.interrupt(s.server(m0) + " --auto-replace")
	})
}

// diverge runs the cluster twice from the same directories. The first time it deletes a key that does not exist, and
// the second time it puts one. Then m0 gets its store of the first time, whose revision is one less.
func (s *scene) diverge() {
	all := []string{m0, m1, m2}
	s.bootstrap("", all...)
	s.stop(all...)
	revertAll := s.save(all...)
	s.start(all...)
	s.Run(s.t, "del third --endpoints="+clientURL(m0))
	s.stop(m1, m2, m0)
	revertStore := s.save(memberFile(m0, "store"))
	revertAll()
	s.start(all...)
	s.put(m0, "third")
	s.stop(m1, m2, m0)
	revertStore()
	s.start(all...)
	s.put(m1, "fourth")
	s.awaitExit(m0)
}

func TestRepair(t *testing.T) {
	t.Parallel()
	recordStages(t, "wal-repair", "A bit of the WAL was flipped, and the start that repairs it was killed.", []stage{
		{"moving", markers{"corrupt/wal-*/summary.moving"}},
		{"rebuilding", markers{"corrupt/wal-*/summary.rebuilding", "wal/wal-*"}},
		{"rebuilt", markers{"corrupt/wal-*/summary", repairTombstone}},
	}, starts{rejoinTo("corrupt/wal-*/summary", "!corrupt/wal-*/summary.*")}, func(s *scene) {
		s.bootstrap("--store=memory", m0, m1, m2)
		s.put(m0, "third")
		s.stop(m0, m1, m2)
		s.flipBit(memberFile(m0, "wal/wal-*"), "value of second")
		s.interrupt(s.server(m0))
	})
	record(t, "snapshot-repair", "A bit of the only snapshot was flipped, and the start that repairs it was killed.",
		markers{"corrupt/group-*/wal-*", "corrupt/group-*/snap-*", repairTombstone}, starts{rejoinTo()},
		func(s *scene) {
			s.restoreCluster(" --store=memory", m0, m1, m2)
			s.stop(m0, m1, m2)
			s.flipBit(memberFile(m0, "snapshots/snap-*"), "value of second")
			s.interrupt(s.server(m0))
		})
	record(t, "store-corrupt", "A bit of the store was flipped, and the member was killed when it had noticed.",
		markers{"store/store-*/CORRUPT"}, starts{rejoinTo("!store/store-*/CORRUPT", "corrupt/store")}, func(s *scene) {
			s.bootstrap("", m0, m1, m2)
			// A start would find corruption in a table before it marks anything. It does not read blob files.
			s.fixture.Keys["large"] = strings.Repeat("in a blob file ", 20)
			s.Put(s.t, m0, "large", s.fixture.Keys["large"])
			s.stop(m0, m1, m2)
			s.flipBit(memberFile(m0, "store/store-1/*.blob"), "in a blob file")
			s.start(m1, m2)
			s.interrupt(s.server(m0) + " --scrub-interval=1s")
		})
}
