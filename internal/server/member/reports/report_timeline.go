package reports

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/server/metrics/timeline"
)

const (
	// latencyWindow is short, so that a finding appears soon after its cause, and clears soon after the fix.
	latencyWindow = 10 * time.Second
	repairWindow  = 24 * time.Hour
)

// addHistory adds the latencies, events and trends to a report.
func (s *Reporter) addHistory(r *diagnosis.Report) {
	w := s.Timeline.Window(latencyWindow)
	latency := func(l timeline.Latency) diagnosis.Latency {
		return diagnosis.Latency{Span: w.Span, Count: l.Count, Mean: l.Mean, P50: l.P50, P99: l.P99}
	}
	r.Fsync, r.Apply = latency(w.Fsync), latency(w.Apply)
	for i, p := range r.Peers {
		r.Peers[i].RTT = latency(w.RTT[uint64(p.ID)])
	}
	addEvents(r, s.Timeline.Events(time.Now().Add(-repairWindow)))
	for i, e := range r.Elections {
		r.Elections[i].Requested = s.Membership.Requested.Has(balsa.Term(e.Term))
	}

	var store, used []diagnosis.Point
	for _, size := range s.Timeline.Sizes(diagnosis.TrendSpanMax) {
		store = append(store, diagnosis.Point{At: size.At, Bytes: size.StoreBytes})
		if size.DiskFreeBytes > 0 {
			used = append(used, diagnosis.Point{At: size.At, Bytes: -size.DiskFreeBytes})
		}
	}
	r.Store.Growth, r.Disk.Growth = diagnosis.Trends(store), diagnosis.Trends(used)
}

func addEvents(r *diagnosis.Report, events []timeline.Event) {
	downSince := map[diagnosis.ID]time.Time{}
	for _, e := range events {
		age, member := time.Since(e.At), diagnosis.ID(e.Member)
		recent := age >= 0 && age < diagnosis.ElectionWindow // a negative age is from before a clock jump
		switch {
		case recent && (e.Kind == timeline.Election || e.Kind == timeline.Transfer):
			r.Elections = append(r.Elections, diagnosis.Election{
				At: e.At, Leader: member, Term: e.Term, Transfer: e.Kind == timeline.Transfer,
			})
		case e.Kind == timeline.Pause:
			r.Pauses = append(r.Pauses, recentPauses(e)...)
		case e.Kind == timeline.Repaired:
			r.Repaired = append(r.Repaired, e.At)
		case e.Kind == timeline.Resumed:
			r.Resumed = e.At
		case e.Kind == timeline.BackupRevert:
			r.BackupRevert = e.At
		case e.Kind == timeline.PeerDown && downSince[member].IsZero():
			downSince[member] = e.At
		case e.Kind == timeline.PeerBack:
			delete(downSince, member)
		}
	}
	for i, p := range r.Peers {
		if p.LastContact.IsZero() { // it has been down since before this member's start
			r.Peers[i].LastContact = downSince[p.ID]
		}
	}
}

// recentPauses returns the fewest pauses that the history could have merged into one event, oldest first.
func recentPauses(e timeline.Event) (all []diagnosis.Pause) {
	for at := e.At.Add(e.Duration - e.Peak); ; at = at.Add(-min(e.Peak+timeline.PeriodGap, at.Sub(e.At))) {
		if age := time.Since(at); age < 0 || age > diagnosis.ElectionWindow+e.Peak {
			break
		}
		all = append(all, diagnosis.Pause{At: at, Took: e.Peak})
		if at.Sub(e.At) < time.Millisecond {
			break
		}
	}
	slices.Reverse(all)
	return all
}
