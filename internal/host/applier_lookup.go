package host

import (
	"maps"
	"math"
	"slices"

	"github.com/balsa-raft/balsa/internal/host/hosterr"
	"github.com/balsa-raft/balsa/internal/host/session"
	"github.com/balsa-raft/balsa/raft"
)

// A member asks all others for a response that it has lost. It does so at once for a retry, and otherwise in the
// background, so that responses survive if all members crash one after another.
//
// The queries are repeated in rounds, two per election timeout, while there is a leader: see shard_lookup.go.

const (
	// lookupRoundsMax bounds the wait for members that do not respond.
	lookupRoundsMax = 6
	// abandonedRoundsMax is how long a lookup outlives a caller that has stopped waiting. Otherwise a client whose
	// deadline is shorter than lookupRoundsMax would start a new lookup with each retry, and never get an outcome.
	abandonedRoundsMax = 60
	// backgroundLookupsMax bounds the lookups in flight beyond which none is started from the backlog.
	backgroundLookupsMax = 32
)

var (
	errNoMemberHasResult = errorf("%w: %w", ErrResultUnavailable, hosterr.ErrNoMemberHasResult)
	errResultUnreachable = errorf("%w: no member that responds has it", ErrResultUnavailable)
)

// lookup is the search for one response on the other members.
type lookup struct {
	key       session.Key
	waiters   []*Proposal
	wasWanted bool          // a caller has waited for it
	declined  []raft.NodeID // the members that do not have it
	rounds    int
}

// awaitLookup makes a duplicate command wait for the response of entry i. Called with mu held; sendLookups must follow.
func (g *applierGroup) awaitLookup(p *Proposal, i raft.Index) {
	// As a pending proposal it fails with an unknown outcome if it is abandoned, or if the group stops. No term is
	// later than this one, so it is never proposed again.
	p.term, g.shared.waiting[p.id] = math.MaxUint64, p
	l := g.startLookup(session.Key{Session: p.session.command.Session, Serial: p.session.command.Serial, Index: i})
	l.waiters = slices.DeleteFunc(l.waiters, func(p *Proposal) bool { return p.finished })
	l.waiters, l.wasWanted = append(l.waiters, p), true
}

// startLookup returns the lookup for a response, which is new unless one is in flight.
func (g *applierGroup) startLookup(key session.Key) *lookup {
	r := &g.results
	if r.lookups == nil {
		r.lookups = map[raft.Index]*lookup{}
	}
	l := r.lookups[key.Index]
	if l == nil {
		l = &lookup{key: key}
		r.lookups[key.Index] = l
		r.unsent = append(r.unsent, l)
	}
	return l
}

// sendLookups sends the first queries of the new lookups.
func (g *applierGroup) sendLookups() {
	r := &g.results
	if len(r.unsent) == 0 {
		return
	}
	for _, l := range r.unsent {
		g.ask(l)
	}
	r.unsent = nil
	g.publishLookups()
}

// ask sends a query to each member that may have the response. If there is none, it ends the lookup.
func (g *applierGroup) ask(l *lookup) {
	peers := g.undecidedPeers(l)
	if len(peers) == 0 {
		g.endLookup(l, nil, errNoMemberHasResult)
	}
	for _, id := range peers {
		g.shared.sendReport(id, session.Message{Key: l.key}.Encode())
	}
}

// undecidedPeers returns the other members that have not declined a lookup.
func (g *applierGroup) undecidedPeers(l *lookup) (ids []raft.NodeID) {
	for _, m := range g.shared.configuration.Load().Members {
		if m.ID != g.host.config.ID && !slices.Contains(l.declined, m.ID) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// endLookup completes the waiters of a lookup, with a response or with an error.
func (g *applierGroup) endLookup(l *lookup, found *session.Response, err error) {
	delete(g.results.lookups, l.key.Index)
	g.shared.mu.Lock()
	defer g.shared.mu.Unlock()
	for _, p := range l.waiters {
		g.completeDuplicate(p, l.key.Index, found, err)
	}
}

// hasWaiters reports whether a caller still waits for a lookup.
func (g *applierGroup) hasWaiters(l *lookup) bool {
	g.shared.mu.Lock()
	defer g.shared.mu.Unlock()
	return slices.ContainsFunc(l.waiters, func(p *Proposal) bool { return !p.finished })
}

// repeatLookups runs a round.
func (g *applierGroup) repeatLookups() {
	r := &g.results
	g.shared.lookups.isRoundQueued.Store(false)
	for _, i := range slices.Sorted(maps.Keys(r.lookups)) {
		l := r.lookups[i]
		l.rounds++
		isKeptForRetry := l.wasWanted && l.rounds <= abandonedRoundsMax && !g.hasWaiters(l)
		if l.rounds <= lookupRoundsMax || isKeptForRetry {
			g.ask(l)
			continue
		}
		g.endLookup(l, nil, errResultUnreachable)
		r.backlog = nil // each of them would wait as long; a retry still starts its own lookup
	}
	g.continueBacklog()
}

// continueBacklog starts the next lookups in the background.
func (g *applierGroup) continueBacklog() {
	r := &g.results
	if len(g.undecidedPeers(&lookup{})) == 0 {
		r.backlog = nil
	}
	for len(r.backlog) > 0 && len(r.lookups) < backgroundLookupsMax {
		key := r.backlog[0]
		r.backlog = r.backlog[1:]
		if a := g.sessions.Find(key); a != nil && a.Lost() {
			g.startLookup(key)
		}
	}
	g.sendLookups()
	g.publishLookups()
}

// publishLookups notifies the shard whether rounds are needed.
func (g *applierGroup) publishLookups() {
	g.shared.lookups.isActive.Store(len(g.results.lookups)+len(g.results.backlog) > 0)
}

// receiveLookup handles another member's query or reply.
func (g *applierGroup) receiveLookup(m *lookupMessage) {
	g.shared.lookups.queuedBytes.Add(-m.bytes)
	if m.IsReply {
		g.receiveReply(m.from, m.Message)
	} else {
		g.serveQuery(m.from, m.Key)
	}
}

func (g *applierGroup) serveQuery(from raft.NodeID, key session.Key) {
	// A member that is behind may get the response later. If it declined now, it would not be asked again.
	//mutant:false lagging-member-declines-a-lookup
	if g.processed < max(key.Index, g.resumeIndex) || g.shared.recovery.stateLost.Load() {
		return
	}
	if err := g.recoverResults(g.processed); err != nil {
		g.fail(err)
		return
	}
	g.shared.sendReport(from, session.Message{Key: key, IsReply: true, Response: g.sessions.Find(key)}.Encode())
}

func (g *applierGroup) receiveReply(from raft.NodeID, m session.Message) {
	l := g.results.lookups[m.Key.Index]
	switch {
	case l == nil || l.key != m.Key:
		return
	case !m.Response.Lost():
		g.sessions.Recover(m.Key, m.Response)
		g.results.isUnsaved = true
		g.endLookup(l, m.Response, nil)
	case !slices.Contains(l.declined, from):
		l.declined = append(l.declined, from)
		if len(g.undecidedPeers(l)) == 0 {
			g.endLookup(l, nil, errNoMemberHasResult)
		}
	}
	g.continueBacklog()
}
