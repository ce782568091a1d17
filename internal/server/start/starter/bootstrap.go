package starter

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// An empty server takes surveys before it starts as an initial member. It stores nothing meanwhile, so after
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
	checkArchive func(context.Context) error // fails unless the archive is empty, and names it
	archiveErr   error
	archiveAt    time.Time // when archiveErr was determined

	since time.Time // of the first wait; zero before it
	doubt error     // why the last response was Unconfirmed
	// confirmation is set while the server may tell its peers that it knows of no data. The peer port reads it.
	confirmation atomic.Pointer[lineage.Description]
}

// readArchive returns nil if the archive is empty.
func (b *bootstrap) readArchive(ctx context.Context) error {
	if b.checkArchive != nil && time.Since(b.archiveAt) >= archiveInterval {
		timeout := archiveTimeout
		if b.since.IsZero() {
			timeout = archiveTimeoutFirst
		}
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		b.archiveErr = b.checkArchive(ctx)
		b.archiveAt = time.Now()
	}
	return b.archiveErr
}

// askBeforeBootstrap finds out whether the cluster that this server is about to bootstrap exists already.
func (s *starter) askBeforeBootstrap(ctx context.Context) response {
	own, isFirst := s.own(), s.bootstrap.since.IsZero()
	own.Membership = initialMembership(own.Initial)
	config := survey.Config{Patience: survey.Long}
	if isFirst { // the probes are not served until the server waits
		config.Patience = survey.Usual
	}
	take := func() survey.Survey {
		return s.survey(ctx, config, own, append(s.others(), s.callersWith(own.IsWitness)...))
	}
	taken := take()
	// An initial member that runs has either listened for an existing cluster too, or is in it.
	if _, hasPeer := taken.Find(survey.Reply.IsRunning); !hasPeer && isFirst && !s.step.Settings.WasMember {
		s.listenForPeers(ctx, own)
		taken = take() // the others may have started meanwhile
	}
	mayBeNew := !s.step.Settings.WasMember && !s.step.Settings.HasPlaceholder
	v := survey.Judge(own, taken)
	var archiveErr error
	if v.Reason == survey.Archived && mayBeNew { // an object store bills each request
		archiveErr = s.bootstrap.readArchive(ctx)
		own.IsArchiveEmpty = archiveErr == nil
		v = survey.Judge(own, taken)
	}
	s.bootstrap.confirmation.Store(nil)
	if v.MayConfirm && mayBeNew && v.Peers != startup.OtherCluster {
		s.bootstrap.confirmation.Store(&lineage.Description{
			Phase: lineage.PhaseEmpty, Cluster: own.Cluster, Member: own.Member, Archive: lineage.ArchiveEmpty,
		})
	}
	r := s.explainInitial(v)
	if v.Peers == startup.Unconfirmed && mayBeNew {
		r.cause, r.failures = s.explainDoubt(v, archiveErr), failuresOf(v.Missing, taken)
	} else if v.Peers == startup.Unconfirmed { // the directory rules out a bootstrap, even if confirmed
		r.peers = startup.None
	}
	if v.By.Address != "" || v.Witness.Address != "" {
		r.responded = []string{cmp.Or(v.By.Address, v.Witness.Address)}
	}
	return r
}

// initialMembership names the members about which a peer of 0.8.0 is asked.
func initialMembership(initial []survey.Initial) (m lineage.Membership) {
	for _, member := range initial {
		m.Members = append(m.Members, raft.Member{ID: member.ID})
	}
	return m
}

// explainInitial returns the response for a verdict on an empty initial member.
func (s *starter) explainInitial(v survey.Verdict) response {
	urls := strings.Join(s.PeerURLs, ",")
	switch {
	case v.Peers == startup.Known:
		return s.listed(v.Listed.Cluster, uint64(v.Listed.Member), true)
	case v.Reason == survey.OtherList:
		return negative(v.Peers, "the member at %s was started with a different member list or token, and its cluster "+
			"has not bootstrapped: give all initial members exactly the same --initial-cluster and "+
			"--initial-cluster-token", v.By.Address)
	case v.Peers == startup.OtherCluster:
		return negative(v.Peers, "the member at %s already belongs to cluster %x, but these settings bootstrap a "+
			"different one: to add this server to that cluster, %w, or add it with \"balsa members add\" and set "+
			"--initial-cluster-state existing; to bootstrap a new one, first stop all members of the old one, then "+
			"start the new ones with the same --initial-cluster and --initial-cluster-token, and empty data "+
			"directories. If the others were restored, restore the same backup here too",
			v.By.Address, v.By.Cluster, useJoin())
	case v.Reason == survey.Displaced:
		return negative(v.Peers, "the cluster of --initial-cluster already exists, and a new member, %x, has replaced "+
			"this server at %s. To run this server as that member, start it with --initial-cluster-state existing",
			uint64(v.Listed.Member), urls)
	case v.Peers == startup.Unlisted:
		return negative(v.Peers, "the cluster of --initial-cluster already exists and has no member at %s: this "+
			"server was removed or never added", urls)
	}
	return response{peers: v.Peers}
}

// explainDoubt returns why the server does not bootstrap yet, and what to do.
func (s *starter) explainDoubt(v survey.Verdict, archiveErr error) error {
	var wayOut string
	switch v.Reason {
	case survey.Witnessed:
		s.bootstrap.doubt = fmt.Errorf("the data directory is empty, but member %s of cluster %x, at %s, has dialed "+
			"this address, and may have data", v.Witness.From.Hex(), v.Witness.Cluster,
			cmp.Or(v.Witness.Address, "an unknown address"))
		wayOut = "To rejoin that cluster, use --join; only if this address has left it, use --unsafe-bootstrap"
	case survey.Archived:
		// Without %w, a remedy or a kind in the archive's error cannot replace those of the wait.
		s.bootstrap.doubt = fmt.Errorf("the data directory is empty, but %w: %v", condition.ErrArchived, archiveErr)
		wayOut = "Restore the backups with --backup-auto-restore; only to start over, use --unsafe-bootstrap"
	default:
		var missing []string
		for _, m := range v.Missing {
			member, _ := s.Initial(uint64(m.ID))
			missing = append(missing, fmt.Sprintf("%s (%s)", escape.Line(m.Name), strings.Join(member.PeerURLs, ",")))
		}
		s.bootstrap.doubt = fmt.Errorf("the data directory is empty, and other initial members may have the "+
			"cluster's data: waiting for %s", strings.Join(missing, ", "))
		wayOut = "Start all members; only if no data is needed from them, use --unsafe-bootstrap"
	}
	return fmt.Errorf("%w. %s", s.bootstrap.doubt, wayOut)
}

// failuresOf says why each of some members has not confirmed.
func failuresOf(missing []survey.Initial, taken survey.Survey) (failures []string) {
	for _, m := range missing {
		var why string
		switch r := taken.At(m.Addresses[0]); {
		case r.Err != nil && !peerquery.IsWaiting(r.Err):
			why = r.Err.Error()
		case r.Member != 0 && r.Member != m.ID && r.Phase != lineage.PhaseRestoring:
			why = fmt.Sprintf("member %s responds at its address", r.Member.Hex())
		case r.Phase == lineage.PhaseRunning:
			why = fmt.Sprintf("it is in cluster %x", r.Cluster)
		default:
			why = "it is starting, or waits for another reason: see its log"
		}
		failures = append(failures, escape.Line(m.Name)+": "+why)
	}
	return failures
}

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
