package host

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/resume"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

func (r *recoveryRun) logReportOf(m *member) resume.Report {
	report, err := resume.ReadReport(bytes.NewReader(m.host.Stamps().LogReport()))
	r.must(err)
	return report
}

// TestResume cuts the power at every step. The member then either does not start, or honors its floor.
func TestResume(t *testing.T) {
	r := newBareQuorum(t)
	copied, own := r.victim.fs.KillClone(), r.logReportOf(r.victim)
	r.write("after the copy")
	seen := r.victim.host.Stamps().Latest()
	seen.Position += 1 << 30 // the copy is days old
	second, newest := r.logReportOf(r.member(2)), r.logReportOf(r.leader)
	own.Reverted, second.Reverted, second.Term = true, true, 5
	second.HasLeader, newest.HasLeader = false, false
	j := resume.Judge(own, []resume.Report{newest, second})
	expect(t, "verdict", j.Verdict, resume.Stranded)
	r.victim.kill()
	r.victim.fs = copied
	r.victim.start()
	r.victim.host.Stamps().Verify(1, seen)
	r.expectStoppedForGood(ErrDataDirLost)

	config, other := r.victim.config(), j.Floor
	other.Own.Index++
	config.Resume.Floor = &other
	if _, err := Open(config); !errors.Is(err, ErrDataDirLost) {
		t.Fatalf("with the floor of another log: %v", err)
	}
	config.Resume.Floor = &j.Floor
	var crashes []*memfs.FS
	disk, random := r.victim.fs, rand.New(rand.NewPCG(1, 1))
	disk.SetHook(func(op memfs.Op, _ string) error {
		if op == memfs.OpSync || op == memfs.OpSyncDir {
			crashes = append(crashes, disk.CrashClone(memfs.CrashConfig{}),
				disk.CrashClone(memfs.CrashConfig{Probability: 0.5, Rand: random}))
		}
		return nil
	})
	_, err := Open(config)
	r.must(err)
	for i, crashed := range append(crashes, disk.CrashClone(memfs.CrashConfig{})) {
		r.victim.fs, r.sent = crashed, newRecoveryRun(t, memoryMachines).sent
		if errors.Is(r.tryStart(), ErrDataDirLost) && i < len(crashes) {
			continue
		}
		r.victim.start()
		last := newest.Last
		expect(t, "votes in a term that a peer has seen", r.grantsVote(5, last.Index, last.Term), false)
		expect(t, "votes for a shorter log", r.grantsVote(6, last.Index-1, last.Term), false)
		expect(t, "votes for the newest log", r.grantsVote(7, last.Index, last.Term), true)
	}
	r.must(r.victim.host.Stamps().Verify(1, seen))
}
