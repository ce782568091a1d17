package sender

import (
	"io"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

func TestTokenBucket(t *testing.T) {
	a := tokenBucket{}
	for _, step := range []struct {
		now   time.Duration
		spent int64
		want  int64
	}{
		{50 * time.Millisecond, 0, 50},
		{60 * time.Millisecond, 0, 60},
		{80 * time.Millisecond, 500, -420}, // a charge is never split
		{280 * time.Millisecond, 0, -320},  // idle time accrues at most 100 ms of tokens
		{380 * time.Millisecond, 0, -220},
		{480 * time.Millisecond, 0, -120},
		{580 * time.Millisecond, 0, -20},
		{680 * time.Millisecond, 0, 80},
		{time.Hour, 0, 100},
		{2 * time.Hour, 0, 100},
	} {
		a.refill(1000, 0, step.now)
		a.bytes -= step.spent
		expect(t, step.now.String(), a.bytes, step.want)
	}
	a.refill(1000, 150, 3*time.Hour)
	expect(t, "where the least is more", a.bytes, 150)
}

func TestGrowth(t *testing.T) {
	g := growthRate{}
	for _, step := range []struct {
		now   time.Duration
		total uint64
		want  int64
	}{
		{time.Hour, 1 << 40, 0}, // the first sample
		{time.Hour + 100*time.Millisecond, 1<<40 + 500, 0},
		{time.Hour + 200*time.Millisecond, 1<<40 + 1000, 5000},
		{time.Hour + 300*time.Millisecond, 1<<40 + 1000, 5000},
		{time.Hour + 400*time.Millisecond, 1<<40 + 1000, 0},
		{2 * time.Hour, 1 << 50, 0},
	} {
		expect(t, step.now.String(), g.rate(step.total, step.now), step.want)
	}
}

// TestCommitPace: the rate doubles while commits are fast or absent, and halves after a slow one.
func TestCommitPace(t *testing.T) {
	for _, tc := range []struct {
		name    string
		latency time.Duration
		want    int64
	}{
		{"fast commits", time.Millisecond, paceMax},
		{"no quorum", time.Hour, paceMax},
		{"slow commits", 2 * slowCommit, snapshotBytesPerSecond},
	} {
		p, m := commitPace{}, &member{}
		for now := time.Millisecond; now < 2*time.Second; now += time.Millisecond {
			p.use(now)
			p.bytes += p.rate / 1000
			m.last, m.committed = raft.Index(now/time.Millisecond), raft.Index(max(now-tc.latency, 0)/time.Millisecond)
			p.update(m, now)
		}
		expect(t, tc.name, p.rate, tc.want)
	}
}

// TestPaceForgetsAStoppedGroup, whose entry will never commit. It would hide the slow commits of all other groups.
func TestPaceForgetsAStoppedGroup(t *testing.T) {
	p, stopped, running := commitPace{}, &member{last: 1}, &member{}
	p.observe(stopped, 0)
	stopped.err = io.EOF
	p.observe(running, time.Millisecond)
	expect(t, "the group that is timed", p.group, Replica(running))
}

// TestEntryRate: old entries are paced, unless they are for a read replica.
func TestEntryRate(t *testing.T) {
	for peer, isCapped := range map[raft.Member]bool{readReplica: true, {ID: 2, Target: raft.Voter}: false} {
		m := &member{}
		m.configuration.Members = []raft.Member{peer}
		m.sender, m.group = New(Config{}, m), NewGroup(1, m, false, nil)
		for now := time.Duration(0); now < time.Second; now += time.Millisecond {
			if !m.sender.Busy() {
				m.sender.SendEntries(m.group, raft.Load{For: 2, MaxBytes: 128 << 10})
			}
			m.step(now)
		}
		if rate := float64(m.loaded) / entryBytesPerSecond; rate < 0.9 || (rate < 1.1) != isCapped {
			t.Errorf("%+v got %.2f times the lowest rate of entries", peer, rate)
		}
	}
}
