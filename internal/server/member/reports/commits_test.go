package reports

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/node"
)

// commitEachSecond samples before each second.
func commitEachSecond(c *commitTimes, st *node.Status, entries balsa.Index, seconds int) {
	for range seconds {
		st.CommitIndex += entries
		st.LastIndex = st.CommitIndex
		c.add(*st)
		time.Sleep(time.Second)
	}
}

func TestCommitTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, st := &commitTimes{}, node.Status{ID: 1, Leader: 2, Term: 1, AppliedIndex: 30}
		commitEachSecond(c, &st, 10, 2)
		st.Leader, st.Term = 1, 2
		if lag, known := c.unstored(st, node.PeerStatus{}); known {
			t.Errorf("right after the election: %+v", lag)
		}
		commitEachSecond(c, &st, 10, 1)
		commitEachSecond(c, &st, 0, 100)
		commitEachSecond(c, &st, 10, 3)
		for match, want := range map[balsa.Index]diagnosis.Lag{
			0:  {Entries: 31, Seconds: 104, AtLeast: true},
			10: {Entries: 50, Seconds: 105, AtLeast: true},
			30: {Entries: 30, Seconds: 3}, // the idle time does not count
			59: {Entries: 1, Seconds: 1},
			61: {},
		} {
			if got, _ := c.unstored(st, node.PeerStatus{MatchIndex: match}); got != want {
				t.Errorf("at entry %d: got %+v, want %+v", match, got, want)
			}
		}
		if lag := c.unapplied(st); lag.Seconds != 3 || c.settled() != 50 {
			t.Errorf("unapplied: %+v, settled: %d", lag, c.settled())
		}
	})
}

func TestCommitTimesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, st := &commitTimes{}, node.Status{ID: 1}
		commitEachSecond(c, &st, 1, 86400)
		if len(c.samples) >= commitSamplesMax {
			t.Errorf("%d samples", len(c.samples))
		}
		for st.AppliedIndex = range st.CommitIndex {
			lag := c.unapplied(st)
			if want := float64(lag.Entries); lag.Seconds < want || lag.Seconds > 1.05*want {
				t.Fatalf("%+v", lag)
			}
		}
	})
}
