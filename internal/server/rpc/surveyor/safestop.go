package surveyor

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/diagnosis"
)

// A member delays its shutdown while the quorum depends on it. Kubernetes needs this. Before 1.37 its StatefulSet
// controller deletes the next pod of a rollout even if another one is down, and no version consults a disruption budget
// for that.

// The values of diagnosis.Report.Shutdown, which members of different releases exchange.
const (
	waiting  = "waiting"  // it surveys again before it stops, so others may count on it
	stopping = "stopping" // it may stop at any moment
)

const (
	// pollInterval is the mean pause between surveys. Without jitter, two members could defer to each other forever.
	pollInterval = time.Second
	// giveUpAfter keeps an election or a lost response from ending the wait.
	giveUpAfter = 10 * time.Second
	logInterval = time.Minute
)

// safeStop is the member that is to stop.
type safeStop struct {
	// Announce sets Shutdown in its reports.
	Announce func(state string)
	// Survey queries all members, without a cache. The first observation has this member's report.
	Survey func(context.Context) diagnosis.Survey
	Logger *slog.Logger
}

// Await returns when the others have a quorum without this member, when waiting cannot preserve one, or when ctx ends.
func (m safeStop) Await(ctx context.Context) {
	defer m.Announce(stopping)
	var logged time.Time
	votersMax := 0
	for lastUseful := time.Now(); ctx.Err() == nil; wakeup.Sleep(ctx, rand.N(2*pollInterval)) {
		//mutant:later shutdown-announced-after-the-survey
		m.Announce(stopping) // before the survey, or two members could each count on the other
		c := count(m.Survey(ctx))
		// With one or two voters, no wait would end. But the removal of the third must not cost the quorum.
		votersMax = max(votersMax, c.voters)
		neverHasSpare := max(votersMax, c.voters+len(c.promoting)) <= 2
		switch {
		case neverHasSpare || c.canStop():
			return
		case c.isWorthWaiting():
			lastUseful = time.Now()
		case time.Since(lastUseful) >= giveUpAfter:
			m.Logger.Info("shutdown continues: the cluster has no quorum, or all its running voters are shutting down")
			return
		}
		m.Announce(waiting)
		if time.Since(logged) >= logInterval {
			logged = time.Now()
			m.Logger.Warn("shutdown delayed: the quorum depends on this member",
				"unavailable", slices.Concat(c.unavailable, c.promoting),
				"advice", `run "balsa doctor", and start or replace the unavailable members`)
		}
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		m.Logger.Warn("shutdown continues: --shutdown-quorum-wait has expired")
	}
}

// census is a survey from the view of the member that is to stop.
type census struct {
	isVoter, hasLeader bool
	isReplica          bool
	isJoint            bool // the previous voters may need a quorum too
	voters             int
	promoting          []string
	responding         int      // voters, including this one
	staying            int      // responding voters that are not shutting down
	unavailable        []string // other voters that a quorum cannot count on
}

func (c census) quorum() int { return c.voters/2 + 1 }

func (c census) canStop() bool {
	othersSuffice := !c.isVoter || c.voters-1-len(c.unavailable) >= c.quorum()
	return c.isReplica || othersSuffice && !c.isJoint
}

// isWorthWaiting is false if the cluster is down or is being stopped. Otherwise its last members would wait in vain.
func (c census) isWorthWaiting() bool {
	return c.hasLeader && c.responding >= c.quorum() && c.staying > 0
}

func count(s diagnosis.Survey) (c census) {
	self := s.Observations[0].Report
	newest, reports := self, map[diagnosis.ID]*diagnosis.Report{}
	for _, o := range s.Observations {
		if r := o.Report; r != nil && r.Stopped == "" {
			reports[r.ID], c.hasLeader = r, c.hasLeader || r.Leader != 0
			if !r.Partial && r.Commit > newest.Commit {
				newest = r
			}
		}
	}
	for _, m := range newest.Members {
		switch {
		case m.Promoting:
			c.promoting = append(c.promoting, cmp.Or(m.Name, m.ID.String()))
		case m.Replica && m.ID == self.ID:
			c.isReplica = true
		case m.Learner:
		case m.ID == self.ID:
			c.isVoter = true
			c.addVoter(self)
		default:
			c.addVoter(reports[m.ID])
			if !isAvailable(reports[m.ID], newest.Settled) {
				c.unavailable = append(c.unavailable, cmp.Or(m.Name, m.ID.String()))
			}
		}
	}
	c.isJoint = newest.Pending != "" && len(c.promoting) == 0
	return c
}

func (c *census) addVoter(r *diagnosis.Report) {
	c.voters++
	if r == nil {
		return
	}
	c.responding++
	if r.Shutdown == "" {
		c.staying++
	}
}

// isAvailable reports whether a member acknowledges new entries, and will continue to. r is nil if it is down.
func isAvailable(r *diagnosis.Report, settled uint64) bool {
	switch {
	case r == nil, r.Shutdown == stopping:
		return false
	case r.Repair != "", r.Resuming, r.Health != nil && r.Health.Stalled != "":
		return false
	}
	return r.Leader != 0 && r.Behind == "" && r.Durable >= settled
}
