package api_test

import (
	"errors"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
)

// addFourth adds member 4 to a cluster with the sum 5: as a learner, or as the only voter.
func (w *wipeable) addFourth(isOnlyVoter bool) {
	w.change = func(c *balsa.Config) {
		if c.AutoReplace = false; c.ID == 4 {
			joining(c)
		}
	}
	w.bootstrap()
	w.start(4)
	members := servers(1, 2, 3, 4)
	for i := range members {
		members[i].Learner = isOnlyVoter != (members[i].ID == 4)
	}
	w.must(w.nodes[1].ChangeMembers(simulatedMinute(w.t), balsa.Change{Members: members}))
	time.Sleep(5 * time.Second)
}

// TestReinstalledBesideALearner: the initial members stop, although the only survivor has no leader.
func TestReinstalledBesideALearner(t *testing.T) {
	withWipeable(t, 3, func(t *testing.T, w *wipeable) {
		w.addFourth(false)
		w.wipe(1, 2, 3)
		w.start(1, 2, 3)
		time.Sleep(5 * time.Second)
		for _, id := range []balsa.NodeID{1, 2, 3} {
			err := w.nodes[id].Err()
			if !errors.Is(err, balsa.ErrDataDirLost) && !errors.Is(err, balsa.ErrDuplicateBootstrap) {
				t.Errorf("member %d: %v", id, err)
			}
		}
		w.must(w.nodes[4].Err())
	})
}

// TestLateMemberOfAnEarlierBootstrap: it stops a running cluster only if its own has a leader, and never stops itself.
func TestLateMemberOfAnEarlierBootstrap(t *testing.T) {
	for _, hasLeader := range []bool{false, true} {
		withWipeable(t, 3, func(t *testing.T, w *wipeable) {
			w.addFourth(hasLeader)
			w.nodes[4].Abort()
			w.wipe(1, 2, 3)
			w.start(1, 2, 3)
			w.nodes[1].add(t, 100, 100)
			time.Sleep(time.Minute)
			w.start(4)
			time.Sleep(time.Minute)
			w.must(w.nodes[4].Err())
			if !hasLeader {
				w.nodes[1].add(t, 1, 101)
				return
			}
			for _, id := range []balsa.NodeID{1, 2, 3} {
				w.expectStop(w.nodes[id])
			}
			w.nodes[4].add(t, 1, 6)
		})
	}
}
