package raft

import (
	"strings"
	"testing"
)

func stalledHealth(id NodeID) Health { return Health{ID: id, Degraded: true, Stalled: true} }

func TestChangeBesideStalledVoter(t *testing.T) {
	for name, test := range map[string]struct {
		health []Health
		change Change
		want   ChangeReason
	}{
		"remove another":      {[]Health{stalledHealth(3)}, Change{Members: voters(1, 3)}, ChangeUnreachable},
		"stalled leader":      {[]Health{stalledHealth(1)}, Change{Members: voters(1, 3)}, ChangeUnreachable},
		"force":               {[]Health{stalledHealth(3)}, Change{Members: voters(1, 3), Force: true}, 0},
		"remove it":           {[]Health{stalledHealth(3)}, Change{Members: voters(1, 2)}, 0},
		"replace it":          {[]Health{stalledHealth(3)}, Change{Members: voters(1, 2, 4), Apart: true}, 0},
		"add":                 {[]Health{stalledHealth(3)}, Change{Members: voters(1, 2, 3, 4)}, 0},
		"only slow":           {[]Health{{ID: 3, Degraded: true}}, Change{Members: voters(1, 3)}, 0},
		"as slow as the rest": {[]Health{{ID: 3, Stalled: true}}, Change{Members: voters(1, 3)}, 0},
		"same voters":         {[]Health{stalledHealth(2), stalledHealth(3)}, Change{Members: voters(1, 2, 3)}, 0},
		"add beside two": {
			[]Health{stalledHealth(2), stalledHealth(3)}, Change{Members: voters(1, 2, 3, 4)}, ChangeUnreachable,
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.lead()
			for range f.config.ElectionTicks {
				f.tick(1)
				f.ackAll(f.log.last)
			}
			for _, h := range test.health {
				f.ReportHealth(h)
			}
			test.change.ID = 1
			err := f.ChangeMembers(test.change)
			f.want(reasonOf(err) == test.want, "reason %d, got %v", test.want, err)
			f.want(err == nil || strings.Contains(err.Error(), "stalled"), "the cause in %v", err)
		})
	}
}

// TestChangeWaitsForUnreportedStall: in an idle cluster, the change is the first write that meets the stalled disk.
func TestChangeWaitsForUnreportedStall(t *testing.T) {
	f := newFixture(t)
	f.lead()
	f.changeTo(1, 3)
	f.ackFrom(2, f.log.last)
	f.want(!f.Configuration().Joint() && f.commitIndex == f.log.last, "the old voters to stay in charge")
	f.want(strings.Contains(f.ChangeWaits(), "not yet on"), "a reason, got %q", f.ChangeWaits())
	f.ackFrom(3, f.log.last)
	f.want(f.Configuration().Joint(), "the change to continue")
}

func TestReplaceBesideStalledVoter(t *testing.T) {
	f := newFixture(t)
	f.lead()
	f.ReportHealth(stalledHealth(3))
	f.want(reasonOf(f.Replace(2, 22, true)) == ChangeUnreachable, "no replacement of the other voter")
	f.ok(f.Replace(3, 33, true))
}

func TestStalledLearnerIsNotPromoted(t *testing.T) {
	f := newFixture(t)
	f.lead()
	f.ok(f.Replace(3, 33, true))
	f.ReportHealth(stalledHealth(3))
	f.ackAll(f.log.last)
	f.want(!f.Configuration().Joint(), "no promotion")
	f.ReportHealth(Health{ID: 3})
	f.drain()
	f.want(f.Configuration().Joint(), "a promotion")
}
