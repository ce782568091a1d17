package reports

import (
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/node"
)

const (
	// commitSamplesMax is the number of samples at which old ones are merged. Centuries of writes then leave fewer.
	commitSamplesMax = 1024
	// A merged sample spans at most 1/commitAgePrecision of its age.
	commitAgePrecision = 20
)

// commitTimes records when this member saw its commit index advance. It is safe for concurrent use.
type commitTimes struct {
	mu      sync.Mutex
	samples []commitSample // by ascending time and index
	ledTerm balsa.Term     // the latest in which this member was the leader
	elected commitSample   // the first sample of ledTerm, with the last index of the log
}

type commitSample struct {
	at    time.Time
	index balsa.Index
}

func (c *commitTimes) add(st node.Status) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if st.Leader == st.ID && st.Term != c.ledTerm {
		c.ledTerm, c.elected = st.Term, commitSample{time.Now(), st.LastIndex}
	}
	if n := len(c.samples); n == 0 || st.CommitIndex > c.samples[n-1].index {
		c.samples = append(c.samples, commitSample{time.Now(), st.CommitIndex})
	}
	if len(c.samples) >= commitSamplesMax {
		c.merge()
	}
}

// merge keeps the earlier time of two samples, or the lag of a replica that is down would shrink.
func (c *commitTimes) merge() {
	kept, last := c.samples[:1], len(c.samples)-1
	for i := 1; i < last; i++ {
		previous, end := &kept[len(kept)-1], c.samples[i+1].at
		if end.Sub(previous.at) <= time.Since(end)/commitAgePrecision {
			previous.index = c.samples[i].index
		} else {
			kept = append(kept, c.samples[i])
		}
	}
	c.samples = append(kept, c.samples[last])
}

// settled returns the commit index as of at least diagnosis.LagMin ago, or zero.
func (c *commitTimes) settled() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range slices.Backward(c.samples) {
		if time.Since(s.at) >= diagnosis.LagMin {
			return uint64(s.index)
		}
	}
	return 0
}

// unapplied returns the entries that this member knows to be committed, and has not applied.
func (c *commitTimes) unapplied(st node.Status) diagnosis.Lag {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.between(st.AppliedIndex, st.CommitIndex)
}

// unstored returns the committed entries that a peer has not acknowledged to this leader.
func (c *commitTimes) unstored(st node.Status, p node.PeerStatus) (lag diagnosis.Lag, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if st.Term != c.ledTerm || st.CommitIndex < c.elected.index { // a new leader's commit index may be outdated
		return lag, false
	}
	if p.MatchIndex == 0 { // it has acknowledged nothing in this term, but may have all earlier entries
		lag.Entries, lag.Seconds = uint64(st.CommitIndex-c.elected.index)+1, secondsSince(c.elected.at)
	} else {
		lag = c.between(p.MatchIndex, st.CommitIndex)
	}
	lag.AtLeast = p.MatchIndex < c.elected.index // this member may have seen earlier commits late
	return lag, true
}

// between describes the entries after has, up to commit. The caller holds mu.
func (c *commitTimes) between(has, commit balsa.Index) (lag diagnosis.Lag) {
	if has >= commit {
		return lag
	}
	lag.Entries = uint64(commit - has)
	if i := sort.Search(len(c.samples), func(i int) bool { return c.samples[i].index > has }); i < len(c.samples) {
		lag.Seconds = secondsSince(c.samples[i].at)
	}
	return lag
}

func secondsSince(t time.Time) float64 { return float64(time.Since(t).Milliseconds()) / 1000 }
