package starter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/server/config/settings"
	"github.com/balsa-raft/balsa/raft"
)

// An empty server gathers startup.Evidence before it starts as an initial member. It stores nothing meanwhile, so after
// a crash it simply asks again.

const (
	// bootstrapPause applies during startup.StartSkew, when each pause delays the first election.
	bootstrapPause = 50 * time.Millisecond
	// archiveInterval is how often a waiting server reads its archive. An object store bills each request.
	archiveInterval                     = 5 * time.Second
	archiveTimeoutFirst, archiveTimeout = 5 * time.Second, 30 * time.Second
)

// bootstrap is the state of a server that is about to start as an initial member.
type bootstrap struct {
	checkArchive func(context.Context) error // see Options
	archiveErr   error
	archiveAt    time.Time // when archiveErr was determined

	since time.Time // of the first wait; zero before it
	doubt error     // why the last response was Unconfirmed
	// confirmation is set while the server may tell its peers that it knows of no data. The peer port reads it.
	confirmation atomic.Pointer[peerquery.Restore]
}

// timeout is short at first, because the probes are not served until the server waits. Later it allows for slow links.
func (b *bootstrap) timeout(first, later time.Duration) time.Duration {
	if b.since.IsZero() {
		return first
	}
	return later
}

// readArchive returns nil if the archive is empty.
func (b *bootstrap) readArchive(ctx context.Context) error {
	if b.checkArchive != nil && time.Since(b.archiveAt) >= archiveInterval {
		ctx, cancel := context.WithTimeout(ctx, b.timeout(archiveTimeoutFirst, archiveTimeout))
		defer cancel()
		b.archiveErr = b.checkArchive(ctx)
		b.archiveAt = time.Now()
	}
	return b.archiveErr
}

// askBeforeBootstrap finds out whether the cluster that this server is about to bootstrap exists already.
func (s *starter) askBeforeBootstrap(ctx context.Context) response {
	timeout, isFirst := s.bootstrap.timeout(s.askTimeout(), s.joinTimeout()), s.bootstrap.since.IsZero()
	replies := s.askAt(ctx, s.others(), timeout)
	r := s.compareInitial(replies)
	// An initial member that runs has either listened for an existing cluster too, or is in it.
	if r.peers == startup.Silent {
		r = s.listenForPeers(ctx)
		if r.peers == startup.None && isFirst { // they may have started meanwhile
			replies = s.askAt(ctx, s.others(), timeout)
			r = s.compareInitial(replies)
		}
	}
	mayBeNew := slices.Contains([]startup.Peers{startup.None, startup.Silent, startup.Expected}, r.peers)
	if !mayBeNew || s.step.Settings.WasMember || s.step.Settings.HasPlaceholder {
		s.bootstrap.confirmation.Store(nil) // it may have confirmed before it learned of the cluster
		return r
	}
	return s.confirmBootstrap(ctx, replies, r)
}

// confirmBootstrap returns unopposed if the other initial members and the archive allow a bootstrap. replies say how
// the members list this server.
func (s *starter) confirmBootstrap(ctx context.Context, replies []peerReply, unopposed response) response {
	var evidence startup.Evidence
	var missing, failures []string
	for _, r := range s.gatherReports(ctx, replies) {
		if r.otherClusterAt != "" {
			return otherInitialCluster(r.otherClusterAt)
		}
		evidence.Others = append(evidence.Others, r.Report)
		if r.Report == startup.NoReport {
			name := escape.Line(r.member.Name)
			missing = append(missing, fmt.Sprintf("%s (%s)", name, strings.Join(r.member.PeerURLs, ",")))
			failures = append(failures, fmt.Sprintf("%s: %v", name, r.err))
		}
	}
	var archiveErr error
	if evidence.NeedsArchive() {
		archiveErr = s.bootstrap.readArchive(ctx)
		evidence.IsArchiveEmpty = archiveErr == nil
	}
	var confirmation *peerquery.Restore
	if evidence.MayConfirm() {
		confirmation = &peerquery.Restore{
			Member: raft.NodeID(s.ID), Archive: peerquery.ArchiveEmpty, Bootstraps: s.Cluster(),
		}
	}
	s.bootstrap.confirmation.Store(confirmation)
	if evidence.MayBootstrap() {
		return unopposed
	}
	s.bootstrap.doubt = fmt.Errorf("the data directory is empty, and other initial members may have the cluster's "+
		"data: waiting for %s", strings.Join(missing, ", "))
	wayOut := "Start all members; only if no data is needed from them, use --unsafe-bootstrap"
	if archiveErr != nil {
		// Without %w, a remedy or a kind in the archive's error cannot replace those of the wait.
		s.bootstrap.doubt = fmt.Errorf("the data directory is empty, but %w: %v", condition.ErrArchived, archiveErr)
		wayOut = "Restore the backups with --backup-auto-restore; only to start over, use --unsafe-bootstrap"
	}
	r := negative(startup.Unconfirmed, "%w. %s", s.bootstrap.doubt, wayOut)
	r.responded, r.failures = unopposed.responded, failures
	return r
}

// memberReport is the result of the queries of one initial member.
type memberReport struct {
	startup.Report
	member         settings.Member
	err            error  // why there is no report
	otherClusterAt string // the address of a server that waits to bootstrap another cluster
}

// gatherReports returns a report for each other initial member.
func (s *starter) gatherReports(ctx context.Context, replies []peerReply) []memberReport {
	ctx, cancel := context.WithTimeout(ctx, s.bootstrap.timeout(s.askTimeout(), s.joinTimeout()))
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(s.Members), func(m settings.Member) bool { return m.ID == s.ID })
	reports := make([]memberReport, len(others))
	var queries sync.WaitGroup
	for i, m := range others {
		reports[i].member = m
		queries.Go(func() {
			for _, reply := range replies {
				if reports[i].Report == startup.NoReport && slices.Contains(addressesOf(m.PeerURLs), reply.Address) {
					reports[i] = s.askForConfirmation(ctx, m, reply)
				}
			}
		})
	}
	queries.Wait()
	return reports
}

// askForConfirmation queries the server that has sent a reply, or has closed the connection instead. It checks which
// member that is: a stale DNS record must not count one server twice.
func (s *starter) askForConfirmation(ctx context.Context, m settings.Member, reply peerReply) memberReport {
	r, peer := memberReport{member: m, err: reply.Err}, s.peerAt(ctx, reply.Address)
	var responder raft.NodeID
	report := startup.NoLog
	switch {
	case reply.Err == nil:
		identity, err := peer.Identify()
		if err != nil || identity.Cluster != s.Cluster() || reply.Value.Cluster != s.Cluster() {
			r.err = fmt.Errorf("it is not in cluster %x, or has stopped", s.Cluster())
			return r
		}
		responder = identity.Member
		if reply.Value.Version > 0 {
			report = startup.HasLog
		}
	case !peerquery.IsWaiting(reply.Err):
		return r
	default:
		state, _, _ := peer.Restore()
		switch {
		case state.Bootstraps == s.Cluster():
			responder = state.Member
		case state.Bootstraps != 0:
			r.otherClusterAt = reply.Address
			return r
		case peer.IsEmptyJoiner(m.Name): // it joins once the others run
			responder = raft.NodeID(m.ID)
		default:
			r.err = errNotConfirmed
			return r
		}
	}
	if uint64(responder) != m.ID {
		r.err = fmt.Errorf("member %s responds at its address", responder.Hex())
		return r
	}
	return memberReport{Report: report, member: m}
}

var errNotConfirmed = errors.New("it is starting, or waits for another reason: see its log")

// waitForBootstrap publishes whom the server waits for, and pauses.
func (s *starter) waitForBootstrap(ctx context.Context, cause error) error {
	if s.bootstrap.since.IsZero() {
		s.bootstrap.since = time.Now()
	}
	err := s.waiter.ServePeers(s.servePeer) // before the wait is published: embed.Start returns then
	kind, level, pause := condition.Bootstrapping.Refine(cause), slog.LevelWarn, waitPause
	if kind == condition.Bootstrapping && time.Since(s.bootstrap.since) < startup.StartSkew {
		level, pause = slog.LevelInfo, bootstrapPause
	}
	if err == nil && s.waiter.WaitFor(condition.Bootstrapping, cause) {
		s.Logger.Log(ctx, level, "waiting to bootstrap the cluster", "cause", s.bootstrap.doubt.Error(),
			"errors", strings.Join(s.last.failures, "; "), "advice", kind.Remedy(s.describe(nil)).String())
	}
	wakeup.Sleep(ctx, pause)
	return err
}
