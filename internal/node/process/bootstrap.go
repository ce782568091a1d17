package process

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/raft"
)

// An initial member without a log cannot tell a first start from a lost disk. So it runs, but holds its groups until
// startup.Evidence allows a bootstrap, or a peer shows that the cluster exists (ADR 49).

// BootstrapConfig enables that rule.
type BootstrapConfig struct {
	// PeerWait is how long the member listens for members that were added to an earlier bootstrap of its cluster.
	PeerWait time.Duration
	// ArchiveHold returns nil once the member's archive is known to be empty.
	ArchiveHold func() error
}

const (
	// bootstrapPause is the time between two rounds of queries during startup.StartSkew, when each delays the first
	// election. slowBootstrapPause applies afterwards.
	bootstrapPause     = 50 * time.Millisecond
	slowBootstrapPause = 500 * time.Millisecond
)

var errListening = errors.New("this member has no data, and listens for members of an earlier cluster before it " +
	"bootstraps. That takes up to two seconds, or one election timeout")

// bootstrap is the part of the hold's state that other goroutines use.
type bootstrap struct {
	hold   atomic.Pointer[error] // nil once the member may bootstrap, or joins instead
	doubts atomic.Bool           // the other initial members must not count this one
	done   chan struct{}         // closed when awaitEvidence has returned

	mu sync.Mutex
	// witnesses are the servers that have dialed this member, and are not initial members of its cluster, by their
	// addresses. Each may have data, until the server at its address responds without a log.
	witnesses map[string]raft.NodeID
}

// holdBootstrap precedes the first Join, which decides whether the hold applies.
func (p *Process) holdBootstrap() {
	p.bootstrap.done, p.bootstrap.witnesses = make(chan struct{}), map[string]raft.NodeID{}
	if p.config.Bootstrap != nil {
		p.bootstrap.hold.Store(&errListening)
		p.bootstrap.doubts.Store(true)
	}
}

// endBootstrapHold releases the groups.
func (p *Process) endBootstrapHold() {
	p.bootstrap.doubts.Store(false)
	p.bootstrap.hold.Store(nil)
}

// BootstrapHold returns why no new group may start yet, or nil.
func (p *Process) BootstrapHold() error {
	if cause := p.bootstrap.hold.Load(); cause != nil {
		return *cause
	}
	return nil
}

// noteWitness records a server that has dialed, and is of another cluster or no initial member.
func (p *Process) noteWitness(m transport.Meeting) {
	b := &p.bootstrap
	b.mu.Lock()
	defer b.mu.Unlock()
	// Without a PeerWait no earlier cluster knows the address, so the dial is meant for the port's previous user.
	if p.BootstrapHold() != nil && p.config.Bootstrap.PeerWait > 0 && len(b.witnesses) < raft.MembersMax {
		b.witnesses[m.Address] = m.Peer
	}
}

// awaitEvidence asks the peers until the hold ends, or the member stops.
func (p *Process) awaitEvidence() {
	defer close(p.bootstrap.done)
	s := newSurvey(p)
	var logged string
	for start := time.Now(); p.Members.Err() == nil; {
		hasListened := time.Since(start) >= p.config.Bootstrap.PeerWait
		s.ask()
		if s.actOnOlderCluster() {
			return
		}
		cause := p.decideBootstrap(s, hasListened)
		if cause == nil {
			return
		}
		level, pause := slog.LevelInfo, min(bootstrapPause, p.config.ElectionTimeout/10)
		if time.Since(start) > startup.StartSkew {
			level, pause = slog.LevelWarn, slowBootstrapPause
		}
		// While the member listens, the cause changes with each peer that starts.
		if logged == "" || hasListened && logged != level.String()+cause.Error() {
			logged = level.String() + cause.Error()
			p.config.Logger.Log(p.Ctx, level, "waiting to bootstrap the cluster", "cause", cause)
		}
		if !wakeup.Sleep(p.Ctx, pause) {
			return
		}
	}
}

// decideBootstrap ends the hold, or publishes and returns its cause. It holds the lock, so that no witness is missed.
func (p *Process) decideBootstrap(s *survey, hasListened bool) error {
	b := &p.bootstrap
	b.mu.Lock()
	defer b.mu.Unlock()
	archiveErr := p.config.Bootstrap.ArchiveHold()
	evidence, missing := s.evidence()
	evidence.IsArchiveEmpty = archiveErr == nil
	// Once an initial member has a log, that shows what became of the cluster.
	isUnopposed := !evidence.NeedsArchive() || hasListened && len(b.witnesses) == 0
	b.doubts.Store(!isUnopposed || !evidence.MayConfirm())
	var cause error
	switch {
	//mutant:false recorded-member-stays-held
	case s.isRecorded():
		p.endBootstrapHold()
		return nil
	//mutant:true 1 library-bootstraps-beside-a-witness
	case isUnopposed && evidence.MayBootstrap():
		p.endBootstrapHold()
		return nil
	case !isUnopposed && len(b.witnesses) > 0:
		cause = s.witnessError(slices.Min(slices.Collect(maps.Keys(b.witnesses))))
	case !evidence.MayConfirm():
		cause = archiveErr
	case !isUnopposed:
		cause = errListening
	default:
		cause = fmt.Errorf("this member has no data, and other initial members may have the cluster's: waiting "+
			"for %s. Start all of Config.Members; only if no data is needed from them, set Config.UnsafeBootstrap",
			strings.Join(missing, ", "))
	}
	b.hold.Store(&cause)
	return cause
}

// awaitBootstrap returns false if the member stops while it is held.
func (p *Process) awaitBootstrap() bool {
	<-p.bootstrap.done
	return p.BootstrapHold() == nil
}
