package api_test

import (
	"os"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
)

// TestRevertDuringArchiveOutage: when the store returns, the reverted log has passed the archive's end, and is
// compacted. The abandoned write must stay restorable, also beyond the retention.
func TestRevertDuringArchiveOutage(t *testing.T) {
	for name, c := range map[string]struct{ reusesTerm, endsWithFull bool }{
		"in a new term":       {},
		"in the same term":    {reusesTerm: true},
		"after a full backup": {reusesTerm: true, endsWithFull: true},
	} {
		t.Run(name, func(t *testing.T) {
			withSite(t, func(t *testing.T, s site) {
				s.archive.LogBytesMax, s.archive.FullInterval, s.archive.Retention = 1, time.Minute, time.Minute
				m := s.start(s.configAt("production"), 1)
				old, reverted := m.history(), s.clone(m, "production")
				if c.reusesTerm {
					m = s.restart(m)
				}
				s.add(m, 1000)
				if c.endsWithFull {
					s.must(m.ArchiveNow(t.Context()))
				}
				m.Abort()
				s.archive.Store.(*bucket).down.Store(true)
				reverted.SnapshotLogBytes, reverted.LogTailBytes = 200, 1
				m = s.start(reverted, 1)
				sum := 2
				for ; m.Status().FirstIndex < 10; sum++ {
					_, err := m.Propose(t.Context(), 1)
					s.must(err)
					time.Sleep(time.Second)
				}
				m = s.restart(m) // the ownership record would reveal a reused term
				s.archive.Store.(*bucket).down.Store(false)
				time.Sleep(3 * time.Minute)
				s.expect(sum, "current", m)
				expectArchived(t, s.archive, old, 1001)
			})
		})
	}
}

// TestRevertThatRepeatsAnElection: both logs have the same empty entry, after different commands.
func TestRevertThatRepeatsAnElection(t *testing.T) {
	withSite(t, func(t *testing.T, s site) {
		m := s.start(s.configAt("production"), 1)
		old, reverted := m.history(), s.configAt("production")
		s.must(os.CopyFS(reverted.Dir, os.DirFS(m.config.Dir)))
		m.Abort()
		s.restart(s.start(m.config, 1000)).Abort()
		s.archive.Store.(*bucket).down.Store(true)
		m = s.restart(s.start(reverted, 1))
		m.Abort()
		s.archive.Store.(*bucket).down.Store(false)
		s.expect(3, "current", s.start(reverted, 1))
		expectArchived(t, s.archive, old, 1001)
	})
}

// restart kills a member, and starts it again without a write.
func (s site) restart(m soloMember) soloMember {
	s.t.Helper()
	m.Abort()
	n, err := balsa.Open(s.t.Context(), m.config, &adder{})
	s.must(err)
	s.t.Cleanup(func() { n.Abort() })
	time.Sleep(15 * time.Second)
	return soloMember{n, m.config}
}

// TestGapNeedsNoOperator: whatever happens during an outage, the default restore has the newest state afterwards.
func TestGapNeedsNoOperator(t *testing.T) {
	restartAll := func(a *archived) {
		for _, m := range a.Members() {
			m.Stop()
		}
		for _, m := range a.Members() {
			m.Start()
		}
	}
	for name, c := range map[string]struct {
		members     int
		event       func(*archived)
		sameHistory bool
	}{
		"failover":                 {3, func(a *archived) { a.Leader().Kill() }, true},
		"restart of all members":   {3, restartAll, true},
		"restart of a sole member": {1, restartAll, false},
	} {
		t.Run(name, func(t *testing.T) {
			withArchive(t, c.members, balsa.Archive{LogBytesMax: 1000}, func(t *testing.T, a *archived) {
				a.write(20)
				old := a.Leader().Node().Status().Archive.History
				a.bucket.down.Store(true)
				a.write(100)
				c.event(a)
				a.write(2)
				a.bucket.down.Store(false)
				time.Sleep(15 * time.Second)
				a.expectHealthy(122)
				if s := a.Leader().Node().Status().Archive; s.Gaps != 1 || (s.History == old) != c.sameHistory {
					t.Errorf("the status is %+v, and the history was %s", s, old)
				}
				expectArchived(t, a.archive, balsa.ArchiveTarget{History: old, Index: a.writes[9].Index}, 10)
			})
		})
	}
}
