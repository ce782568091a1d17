package recorder

import (
	"os"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// TestKeys records the secrets of a cluster with passwords. A Start cannot log in, so it has none.
func TestKeys(t *testing.T) {
	t.Parallel()
	record(t, "keys", "All three members were stopped after auth enable. The password of root is secret.",
		markers{"peer-key", "mirror/peer-key", "token-keys"}, nil, func(s *scene) {
			all := []string{m0, m1, m2}
			s.bootstrap("--bcrypt-cost=4", all...)
			for _, command := range []string{"user add root:secret", "user grant-role root root", "auth enable"} {
				s.Run(s.t, command+" --endpoints="+clientURL(m0))
			}
			for _, name := range all {
				s.Run(s.t, "get first --user=root:secret --endpoints="+clientURL(name))
				proctest.Await(s.t, name+" to have the pins", func() bool { return s.pins(name) >= len(all) })
			}
			s.stop(all...)
		})
}

// pins counts the peer keys in a member's log.
func (s *scene) pins(name string) (count int) {
	entries, err := os.ReadDir(s.path(memberFile(name, "wal")))
	s.check(err)
	for _, e := range entries {
		b, _ := os.ReadFile(s.path(memberFile(name, "wal/"+e.Name()))) // a spare segment may have been renamed
		count += strings.Count(string(b), "ed25519:")
	}
	return count
}

// TestSettingsRecords records what a member remembers for its backups and for automatic compaction.
func TestSettingsRecords(t *testing.T) {
	t.Parallel()
	const policy, ages = "backup-policy", "revision-ages"
	record(t, policy, "The only member was stopped after a backup, with an interval of 2h and a retention of 720h.",
		markers{policy, "mirror/" + policy}, starts{restartTo(policy)}, func(s *scene) {
			s.check(os.Mkdir(s.path("archive"), 0o700))
			s.bootstrap("--backup-url=./archive --backup-interval=2h --backup-retention=720h", m0)
			s.awaitFullBackup()
			s.stop(m0)
		})
	record(t, ages, "The only member was stopped. It keeps the revisions of one hour.",
		markers{ages, "original", "balsa-release"}, starts{restartTo(ages)}, func(s *scene) {
			s.bootstrap("--auto-compaction-retention=1h", m0)
			s.awaitMarkers()
			s.stop(m0)
		})
}

// TestNewHistory records each place that says that a new history is due, and the command that starts it.
func TestNewHistory(t *testing.T) {
	t.Parallel()
	const marker = "new-history 0 42414c5341464331" // BALSAFC1
	both := starts{restartTo("!new-history"), {Name: "memory-store", Flags: "--store=memory"}}
	force := func(s *scene) {
		s.bootstrap("", m0, m1, m2)
		s.kill(m0, m1, m2)
		s.interrupt(s.server(m0) + " --force-new-cluster")
	}
	record(t, "history-unforced", "--force-new-cluster was killed before it changed the identity.",
		markers{marker, "identity 0 42414c5341494431"}, starts{rejoinTo(), forceTo("!new-history")}, force) // BALSAID1
	record(t, "history-due-forced", "--force-new-cluster was killed before it raised the revision.",
		markers{marker, forced}, both, force)
	record(t, "history-due-restored", "balsa snapshot restore has completed, and the member has never started.",
		markers{"restored-files", "!epoch"}, both, func(s *scene) {
			s.backUp()
			s.Run(s.t, "snapshot restore backup.db "+identityFlags(m0, m0))
			s.wipe("backup.db")
		})
	record(t, "history-started", "A restored member has raised its revision, written the key third, and was killed.",
		markers{"epoch", "!restored-files"}, both, func(s *scene) { s.restoreCluster("", m0) })
}

// TestOverwritten interrupts datadir.MoveOverwritten.
func TestOverwritten(t *testing.T) {
	t.Parallel()
	const list, partial, done = "restored-files", "/replaced-partial", "/replaced-[0-9]*"
	recordStages(t, "overwritten", "A restore was copied over a member, and the next start was killed.", []stage{
		{"copied", markers{list, "wal/wal-*", "!" + partial}},
		{"moving", markers{list, partial + "/wal/wal-*", "epoch"}},
		{"renamed", markers{list, done, "!" + partial}},
	}, starts{restartTo("!"+list, "!"+partial, done+"/wal/wal-*")}, func(s *scene) {
		s.bootstrap("", m0)
		s.Run(s.t, "snapshot save backup.db --endpoints="+clientURL(m0))
		s.Put(s.t, m0, "later", "only in the old member")
		s.stop(m0)
		s.Run(s.t, "snapshot restore backup.db "+identityFlags(m0, m0)+" --data-dir=restored")
		s.wipe(memberFile(m0, "snap/db"))
		s.copy(s.path("restored"), s.path(m0))
		s.wipe("restored")
		s.wipe("backup.db")
		if !s.isMarked() {
			s.interrupt(s.server(m0))
		}
	})
}

// TestSnapshotSource records the files that snapshot save writes with and without a quorum.
func TestSnapshotSource(t *testing.T) {
	t.Parallel()
	restore := released.Start{Name: "restore",
		Command: "snapshot restore confirmed.db " + identityFlags(m0, m0) + " --data-dir=restored",
		Flags:   "--data-dir=restored"}
	record(t, "snapshot-source", "m0 has sent confirmed.db beside its peers, and unconfirmed.db without them.",
		markers{"/../confirmed.db", "/../unconfirmed.db"}, starts{restore}, func(s *scene) {
			s.bootstrap("", m0, m1, m2)
			s.Run(s.t, "snapshot save confirmed.db --endpoints="+clientURL(m0))
			s.stop(m1, m2)
			s.Run(s.t, "snapshot save unconfirmed.db --local --endpoints="+clientURL(m0))
			s.stop(m0)
		})
}
