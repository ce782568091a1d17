package process

import (
	"cmp"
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
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// An initial member without a log cannot tell a first start from a lost disk. So it runs, but holds its groups until
// survey.Judge allows a bootstrap, or a peer shows that the cluster exists (ADR 49).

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
	// witnesses are the callers that may have data, by their addresses: see survey.Own.IsWitness. Each stays until the
	// server at its address responds without a log.
	witnesses map[string]survey.Caller
}

// holdBootstrap precedes the first Join, which decides whether the hold applies.
func (p *Process) holdBootstrap() {
	p.bootstrap.done, p.bootstrap.witnesses = make(chan struct{}), map[string]survey.Caller{}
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

// noteWitness records a server that has dialed, and is no initial member of this cluster.
func (p *Process) noteWitness(m transport.Meeting) {
	// Otherwise two initial members that have dialed each other through a stale DNS record would wait for each other.
	if _, isInitial := p.Members.Configuration().Member(m.Peer); isInitial && !m.IsOtherCluster {
		return
	}
	b := &p.bootstrap
	b.mu.Lock()
	defer b.mu.Unlock()
	// Without a PeerWait no earlier cluster knows the address, so the dial is meant for the port's previous user.
	if p.BootstrapHold() != nil && p.config.Bootstrap.PeerWait > 0 && len(b.witnesses) < raft.MembersMax {
		b.witnesses[m.Address] = survey.Caller{Address: m.Address, From: m.Peer}
	}
}

// seekInterval is the time between two calls of Config.Seek while a member is held.
const seekInterval = time.Second

// awaitEvidence takes surveys until the hold ends, or the member stops.
func (p *Process) awaitEvidence() {
	defer close(p.bootstrap.done)
	own := p.surveyed(datadir.Empty)
	own.Initial = initialMembers(own.Membership.Members) // they may be those of an earlier start's settings
	own.Clusters = []uint64{own.Cluster}
	var logged string
	var configured []string
	var soughtAt time.Time
	for start := time.Now(); p.Members.Err() == nil; {
		own.IsListening = time.Since(start) < p.config.Bootstrap.PeerWait
		if soughtAt.IsZero() || time.Since(soughtAt) >= seekInterval {
			configured, soughtAt = p.config.configuredPeers(p.Ctx), time.Now()
		}
		cause := p.judgeBootstrap(&own, p.survey(own, slices.Concat(configured, p.peersOfHeld(own))))
		if cause == nil {
			return
		}
		level, pause := slog.LevelInfo, min(bootstrapPause, p.config.ElectionTimeout/10)
		if time.Since(start) > startup.StartSkew {
			level, pause = slog.LevelWarn, slowBootstrapPause
		}
		// While the member listens, the cause changes with each peer that starts.
		if logged == "" || !own.IsListening && logged != level.String()+cause.Error() {
			logged = level.String() + cause.Error()
			p.config.Logger.Log(p.Ctx, level, "waiting to bootstrap the cluster", "cause", cause)
		}
		if !wakeup.Sleep(p.Ctx, pause) {
			return
		}
	}
}

// peersOfHeld returns the addresses of the other initial members, and of all servers that have dialed.
func (p *Process) peersOfHeld(own survey.Own) []string {
	all := slices.AppendSeq(p.replacer.inboundAddresses(), maps.Values(p.Transport.ConnectedAt()))
	for _, m := range own.Initial {
		if m.ID != own.Member {
			all = append(all, m.Addresses...)
		}
	}
	p.bootstrap.mu.Lock()
	defer p.bootstrap.mu.Unlock()
	return slices.AppendSeq(all, maps.Keys(p.bootstrap.witnesses))
}

// judgeBootstrap acts on a survey. It returns the cause of the hold, or nil once the member runs or has stopped.
func (p *Process) judgeBootstrap(own *survey.Own, s survey.Survey) error {
	leave, cause := p.updateHold(own, s)
	if leave != nil {
		leave()
	}
	return cause
}

// wayOut returns what a member does that turns out to be no initial one, or nil if the verdict does not show that.
func (p *Process) wayOut(own *survey.Own, v survey.Verdict) (leave func()) {
	isLost := v.Peers == startup.Known && v.By.Cluster == own.Cluster
	switch {
	// A peer's rejection may have started the replacement already.
	case p.Host.Replacing(), isLost && p.config.AutoReplace, v.HasOtherMembers:
		return p.rejoin
	case isLost:
		return func() { p.Host.Rejected(v.By.Member, wire.WrongIncarnation, "it lists another data directory") }
	case v.Peers == startup.Unlisted:
		return func() { p.Members.Fail(host.RemovedWhileEmpty(v.By.Member)) }
	}
	return nil
}

// updateHold ends the hold, or publishes and returns its cause. It holds the lock, so that no witness is missed. If the
// member is no initial one, it leaves the hold to the result of wayOut, which the caller runs without the lock.
func (p *Process) updateHold(own *survey.Own, s survey.Survey) (leave func(), cause error) {
	b := &p.bootstrap
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.witnesses, func(address string, _ survey.Caller) bool { return s.At(address).IsCleared() })
	for _, address := range slices.Sorted(maps.Keys(b.witnesses)) {
		s.Callers = append(s.Callers, b.witnesses[address])
	}
	archiveErr := p.config.Bootstrap.ArchiveHold()
	own.IsArchiveEmpty = archiveErr == nil
	v := survey.Judge(*own, s)
	own.Reports = v.Reports
	b.doubts.Store(!v.MayConfirm || v.HasOtherMembers)
	if leave := p.wayOut(own, v); leave != nil {
		return leave, nil
	}
	switch {
	case v.Peers == startup.None, v.Peers == startup.Expected:
		p.endBootstrapHold()
		return nil, nil
	case v.Reason == survey.Witnessed:
		cause = witnessError(v.Witness, s.At(v.Witness.Address).Cluster, own.Cluster)
	case v.Reason == survey.Archived:
		cause = archiveErr
	case v.Reason == survey.Listening:
		cause = errListening
	case v.By.HasLog() && b.witnesses[v.By.Address].From != 0:
		cause = witnessError(b.witnesses[v.By.Address], v.By.Cluster, own.Cluster)
	default:
		cause = missingError(v.Missing)
	}
	b.hold.Store(&cause)
	return nil, cause
}

// rejoin ends the hold of a member that must not act as an initial one. ReplaceSelf continues from there.
func (p *Process) rejoin() {
	var err error
	if p.bootstrappedAlone { // first: with that marker, a start would take the cluster's log for another bootstrap's
		p.guard.NotAlone()
		err = p.Host.NotAlone()
	}
	if err == nil {
		err = p.Host.SetReplacing(true)
	}
	if err != nil {
		p.Members.Fail(err)
		return
	}
	p.endBootstrapHold()
}

func missingError(missing []survey.Initial) error {
	var names []string
	for _, m := range missing {
		names = append(names, fmt.Sprintf("member %s at %s", m.ID.Hex(), strings.Join(m.Addresses, ",")))
	}
	return fmt.Errorf("this member has no data, and other initial members may have the cluster's: waiting for %s. "+
		"Start all of Config.Members; only if no data is needed from them, set Config.UnsafeBootstrap",
		strings.Join(names, ", "))
}

// witnessError is the cause of a hold because of a witness. cluster is zero unless that has responded.
func witnessError(witness survey.Caller, cluster, own uint64) error {
	way := "Make it reachable. To start over, stop it, and restart this member"
	if cluster != 0 && cluster != own {
		way = fmt.Sprintf("It is in cluster %x, as after a restore. To rejoin that, start with an empty directory, "+
			"and with Config.Join = %#[1]x instead of Config.Members. To start over, stop that cluster, and restart "+
			"this member", cluster)
	}
	return fmt.Errorf("this member has no data, but member %s at %s has dialed it, and may have data. %s",
		witness.From.Hex(), cmp.Or(witness.Address, "an unknown address"), way)
}

// awaitBootstrap returns false if the member stops while it is held.
func (p *Process) awaitBootstrap() bool {
	<-p.bootstrap.done
	return p.BootstrapHold() == nil
}
