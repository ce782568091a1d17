package diagnosis

import (
	"cmp"
	"crypto/x509"
	"errors"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/network/tlserr"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
)

// Now is the wall clock of reports and surveys. Tests replace it, because they cannot set the clock of one process.
var Now = time.Now

const (
	// ReportTimeout is how long a member may take to report, on a LAN.
	ReportTimeout = 1500 * time.Millisecond
	// DistantSurveyTimeout is how long a command waits for the survey of a member that responds. A survey opens new
	// connections, which take about eight round trips.
	DistantSurveyTimeout = 20 * time.Second
	// LagMin exceeds ReportTimeout. Otherwise a member would seem to lag because it has reported earlier than another.
	LagMin = 2 * time.Second
)

// Survey is the state of all members, as far as it could be observed.
type Survey struct {
	Time         time.Time     `json:"time"`
	Observations []Observation `json:"observations"`
	// Application marks the survey of an application on the library: see package admin. ServedBy is the member whose
	// handler has returned it.
	Application bool `json:"application,omitzero"`
	ServedBy    ID   `json:"servedBy,omitzero"`
}

// Observation is the result of one query: a report, or an error.
type Observation struct {
	ID ID `json:"id,omitzero"` // the member that was expected; zero if unknown
	// Endpoint is the client endpoint that was queried. It is empty if a peer has queried the member.
	Endpoint string  `json:"endpoint,omitzero"`
	Report   *Report `json:"report,omitzero"`
	Error    string  `json:"error,omitzero"`
	// TimedOut means that a peer has waited for the report in vain.
	TimedOut bool `json:"-"`
	// Condition is the kind of the error, if it has one.
	Condition condition.Kind   `json:"condition,omitzero"`
	Detail    condition.Detail `json:"detail,omitzero"`
	Failure   Failure          `json:"failure,omitzero"`
	// URLOutOfReach means that the client cannot test the member's advertised client URL, as from behind a tunnel.
	URLOutOfReach bool `json:"urlOutOfReach,omitzero"`
	// LargePacketsLostFrom is the member that has queried, if its path to this one drops large packets.
	LargePacketsLostFrom ID `json:"largePacketsLostFrom,omitzero"`
	// Lag is the number of entries that were committed some time ago, and that the member has not applied.
	Lag uint64 `json:"lag,omitzero"`
	// Skew is how far its clock is ahead of the median clock, give or take SkewError.
	Skew      time.Duration `json:"skew,omitzero"`
	SkewError time.Duration `json:"skewError,omitzero"`

	TokenKeys KeyNumbers `json:"tokenKeys,omitzero"`
}

func (o Observation) kind() condition.Kind { return cmp.Or(o.Detail.Kind, o.Condition) }

// Failure is how far a client's failed query has come. It is empty if the error shows nothing, as a dial timeout.
type Failure string

// The failures. Only Refused shows that no member is running at an endpoint.
const (
	Refused   Failure = "refused"   // nothing listens
	BadTLS    Failure = "tls"       // the TLS handshake has failed
	Denied    Failure = "denied"    // the server has rejected the credentials
	Learner   Failure = "learner"   // the server is a learner, which grants no login
	Throttled Failure = "throttled" // the client is over a limit, or the server is short of a resource
	Connected Failure = "connected" // the request has failed in another way, or has timed out
	Etcd      Failure = "etcd"      // like Connected, and the server is etcd of an unknown cluster
)

// Responded reports whether a server has accepted the connection.
func (f Failure) Responded() bool { return f != "" && f != Refused && f != BadTLS }

// KindOf returns the kind of the error of a connection, or "".
func KindOf(err error) condition.Kind {
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	if ok && invalid.Reason == x509.Expired || tlserr.Is(err, tlserr.CertificateExpired) {
		return condition.CertificateExpired
	}
	return condition.Of(err)
}

// Observe returns the observation of a report that was requested at sent, and has arrived at received.
func Observe(r *Report, sent, received time.Time) Observation {
	o := Observation{ID: r.ID, Report: r}
	if !r.Time.IsZero() {
		o.SkewError = received.Sub(sent) / 2
		o.Skew = r.Time.Round(0).Sub(sent.Add(o.SkewError))
	}
	return o
}

// NewSurvey compares observations that one member has made concurrently. Those of different members could not be
// compared later: they are from different moments and clocks.
func NewSurvey(all []Observation) Survey {
	var settled uint64
	var timed []Observation
	for _, o := range all {
		if o.Report != nil && !o.Report.Time.IsZero() {
			settled, timed = max(settled, o.Report.Settled), append(timed, o)
		}
	}
	slices.SortFunc(timed, func(a, b Observation) int { return cmp.Compare(a.Skew, b.Skew) })
	for i := range all {
		o := &all[i]
		if o.Report == nil || o.Report.Term == 0 {
			continue
		}
		o.Lag = settled - min(settled, o.Report.Applied)
		if !o.Report.Time.IsZero() {
			median := timed[(len(timed)-1)/2]
			o.Skew, o.SkewError = o.Skew-median.Skew, o.SkewError+median.SkewError
		}
	}
	numberKeys(all)
	return Survey{Time: Now(), Observations: all}
}

// HasResponse reports whether a server has accepted a connection, and then failed the query for no known condition.
func (s Survey) HasResponse() bool {
	return slices.ContainsFunc(s.Observations, func(o Observation) bool {
		return o.Failure.Responded() && o.Condition == ""
	})
}

// edit returns a copy of the survey in which change has been applied to a shallow copy of each report.
func (s Survey) edit(change func(*Observation)) Survey {
	s.Observations = slices.Clone(s.Observations)
	for i := range s.Observations {
		o := &s.Observations[i]
		if o.Report != nil {
			o.Report = new(*o.Report)
		}
		change(o)
	}
	return s
}

// QuorumOnly returns the survey for an anonymous client: the members' names, who reaches whom, and the kinds of their
// problems. It has no addresses, and no error texts, which may contain them.
func (s Survey) QuorumOnly() Survey {
	return s.edit(func(o *Observation) {
		r := o.Report
		*o = Observation{ID: o.ID, Error: "no response", LargePacketsLostFrom: o.LargePacketsLostFrom}
		if r == nil {
			return
		}
		o.Error, o.Report = "", &Report{
			ID: r.ID, Cluster: r.Cluster, Partial: true, Leader: r.Leader, Term: r.Term, Condition: r.Condition,
			Pending: redact(r.Pending), Repair: redact(r.Repair), Stopped: redact(r.Stopped), Health: r.Health,
			Resuming: r.Resuming,
			// Without these, a second server that runs as the same member would hide behind the first one's report.
			Started: r.Started, Time: r.Time,
		}
		for _, m := range r.Members {
			// Without the incarnations, two clusters with the same ID would pass for one that is partitioned.
			o.Report.Members = append(o.Report.Members,
				Member{ID: m.ID, Name: m.Name, Learner: m.Learner, Replica: m.Replica, Incarnation: m.Incarnation})
		}
		for _, p := range r.Peers {
			o.Report.Peers = append(o.Report.Peers, Peer{
				ID: p.ID, Down: p.Down, LastContact: p.LastContact, Condition: p.Condition, Rejected: p.Rejected,
				Error: redact(p.Error),
			})
		}
	})
}

func redact(text string) string {
	if text == "" {
		return ""
	}
	return "see the member's log for details"
}

// isClone reports whether two processes have run as the same member at the same time.
func isClone(a, b *Report) bool {
	return a.ID == b.ID && !a.Started.Equal(b.Started) && a.Started.Before(b.Time) && b.Started.Before(a.Time)
}

// haveRejectedEachOther reports whether the comparison in a handshake, which has more evidence than a survey, has found
// another bootstrap. If one direction works, that result is outdated, or about another server.
func haveRejectedEachOther(a, b *Report) bool {
	ab, ba := a.peer(b.ID), b.peer(a.ID)
	return ab.Down && ba.Down && (ab.Condition == condition.SecondCluster || ba.Condition == condition.SecondCluster)
}

func incarnations(r *Report) (all []uint64) {
	for _, m := range r.Members {
		if m.Incarnation != 0 {
			all = append(all, uint64(m.Incarnation))
		}
	}
	return all
}

// histories groups the observations that have a report by the cluster that they belong to.
func (s Survey) histories() (groups [][]Observation) {
	for _, o := range s.Observations {
		if o.Report == nil {
			continue
		}
		i := slices.IndexFunc(groups, func(g []Observation) bool { return belongsTo(o.Report, g) })
		if i < 0 {
			i, groups = len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], o)
	}
	return groups
}

// belongsTo ignores reports without data directories if there are others: they would connect any two clusters.
func belongsTo(r *Report, group []Observation) bool {
	certain, shared := false, false
	for _, o := range group {
		other := o.Report
		hasOtherID := r.Cluster != 0 && other.Cluster != 0 && r.Cluster != other.Cluster
		if hasOtherID || isClone(r, other) || haveRejectedEachOther(r, other) {
			return false
		}
		if theirs := incarnations(other); len(theirs) > 0 {
			// By member, one that replays old configurations while it catches up could pass for a second cluster.
			result := lineage.Compare(lineage.OfDirectories(incarnations(r)), lineage.OfDirectories(theirs))
			certain, shared = true, shared || !result.Is(lineage.OtherBootstrap)
		}
	}
	return shared || !certain
}
