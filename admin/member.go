package admin

import (
	"context"
	"net/http"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/diagnosis/adminapi"
	"github.com/balsa-raft/balsa/internal/diagnosis/diskprobe"
	"github.com/balsa-raft/balsa/internal/lifecycle/volatile"
	"github.com/balsa-raft/balsa/internal/node"
)

// surveysMax bounds the concurrent surveys of a process. Further ones wait.
const surveysMax = 8

// member is what the handlers of one process share. It serves their requests, and those of its peers.
type member struct {
	elections
	access  node.Access
	id      balsa.NodeID
	started time.Time
	surveys chan struct{} // a semaphore
	fsync   diskprobe.Fsync
	disk    diskprobe.Lookup[diagnosis.Disk]

	volatile diagnosis.Volatile
}

// attach returns the member of a process. The first call creates it.
func attach(access node.Access) *member {
	m := &member{access: access, started: diagnosis.Now(), surveys: make(chan struct{}, surveysMax)}
	m.id, m.fsync.Dir = m.first().Status().ID, access.Dir
	if access.Dir != "" {
		m.volatile = diagnosis.Volatile(volatile.Find(access.Dir))
	}
	attached := access.Attach(m).(*member)
	if attached == m {
		s := m.first().Status()
		m.ObserveLeader(s.Term, s.Leader)
		m.listen()
	}
	return attached
}

// first returns the group that lists the members and their addresses.
func (m *member) first() node.Group { return m.access.Node(0) }

// kind is what a request asks for.
type kind string

const (
	askReport   kind = "report"
	askSurvey   kind = "survey"
	askChange   kind = "change"
	askTransfer kind = "transfer" // of the leader, to Change.Member
)

// request is from a handler, or from a peer.
type request struct {
	Kind   kind            `json:"kind"`
	Group  balsa.GroupID   `json:"group,omitzero"`
	Change adminapi.Change `json:"change,omitzero"`
	// Applied delays a report until the member has applied that entry, for at most diagnosis.LagMin.
	Applied uint64 `json:"applied,omitzero"`

	isFromPeer bool
}

// response has a Failure, or what the request asks for.
type response struct {
	Report  *diagnosis.Report `json:"report,omitzero"`
	Survey  diagnosis.Survey  `json:"survey,omitzero"`
	Failure *failure          `json:"failure,omitzero"`
}

// timeout returns how long a member may take to serve q.
func (q request) timeout() time.Duration {
	switch {
	case q.Kind == askReport && q.Applied == 0:
		return diagnosis.ReportTimeout
	case q.Kind == askReport:
		return diagnosis.ReportTimeout + diagnosis.LagMin
	case q.Kind == askSurvey:
		return adminapi.SurveyTimeout
	case q.Change.Timeout > 0:
		return min(q.Change.Timeout, adminapi.ChangeTimeoutMax)
	}
	return adminapi.ChangeTimeoutMax
}

func (m *member) serve(ctx context.Context, q request) response {
	g := m.access.Node(q.Group)
	if g == nil && (q.isFromPeer || q.Kind == askReport) {
		return response{Failure: fail(http.StatusNotFound, "group %d is not started on this host", q.Group)}
	}
	if g == nil {
		return m.relay(ctx, q)
	}
	if q.Kind == askSurvey { // each of its requests has its own timeout
		return m.survey(ctx, q.Group, g)
	}
	ctx, cancel := context.WithTimeout(ctx, q.timeout())
	defer cancel()
	switch q.Kind {
	case askReport:
		awaitApplied(ctx, g, q.Applied)
		return response{Report: m.report(ctx, q.Group, g)}
	case askChange:
		return response{Failure: m.change(ctx, q, g)}
	case askTransfer:
		return response{Failure: publicError(g.TransferLeadership(ctx, balsa.NodeID(q.Change.Member)))}
	}
	return response{Failure: fail(http.StatusNotImplemented, "member %x does not know this request: upgrade it", m.id)}
}

// relay passes a request to a host that runs its group, and prefers one that knows the group's leader.
func (m *member) relay(ctx context.Context, q request) response {
	var best *diagnosis.Report
	for _, o := range m.observeAll(ctx, idsOf(m.first().Status().Members), request{Kind: askReport, Group: q.Group}) {
		if r := o.Report; r != nil && !r.Partial && (best == nil || best.Leader == 0) {
			best = r
		}
	}
	if best == nil {
		return response{Failure: fail(http.StatusServiceUnavailable,
			"no host that responds runs group %d: check its ID, and start its hosts", q.Group)}
	}
	return m.forward(ctx, balsa.NodeID(best.ID), q)
}

func idsOf(members []node.Member) (ids []balsa.NodeID) {
	for _, m := range members {
		ids = append(ids, m.ID)
	}
	return ids
}
