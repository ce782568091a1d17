package process

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// seekInterval is the time between two calls of Config.Seek while a member is held.
const seekInterval = time.Second

// survey is what a held member has learned from its peers.
type survey struct {
	*Process
	own     lineage.Record
	initial raft.Configuration

	configured []string
	soughtAt   time.Time
	// reports outlast a member's response: what it knew after this directory was created stays true.
	reports map[raft.NodeID]startup.Report
	// clusters has the cluster of each server that has responded, by its address.
	clusters map[string]uint64
	// newest has the latest configuration of the last round, with index zero if no peer has a log.
	newest   lineage.Record
	newestAt string
}

func newSurvey(p *Process) *survey {
	id := p.Host.Identity()
	return &survey{
		Process: p, own: lineage.Record{Cluster: id.ClusterID, Member: id.Member, Incarnation: id.Incarnation},
		initial: p.Members.Configuration().Configuration,
		reports: map[raft.NodeID]startup.Report{}, clusters: map[string]uint64{},
	}
}

// addresses returns where peers may be.
func (s *survey) addresses() []string {
	if s.soughtAt.IsZero() || time.Since(s.soughtAt) >= seekInterval {
		s.configured, s.soughtAt = s.config.configuredPeers(s.Ctx), time.Now()
	}
	all := slices.Concat(s.configured, s.replacer.inboundAddresses())
	all = slices.AppendSeq(all, maps.Values(s.Transport.ConnectedAt()))
	for _, m := range s.initial.Members {
		if m.ID != s.own.Member {
			all = append(all, m.Address)
		}
	}
	s.bootstrap.mu.Lock()
	all = slices.AppendSeq(all, maps.Keys(s.bootstrap.witnesses))
	s.bootstrap.mu.Unlock()
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(a string) bool { return a == "" || transport.AnyPort(a) })
}

// sighting is one server's response.
type sighting struct {
	lineage.Record
	hasLog, doubts bool
}

func (s *survey) sight(address string) (sighting, error) {
	peer := s.PeerAt(s.Ctx, address)
	identity, doubts, err := peer.DoubtsBootstrap()
	if err != nil {
		return sighting{}, err
	}
	record, err := peer.Describe(s.own)
	return sighting{record, identity.Version > 0 || record.Membership.Index > 0, doubts}, err
}

// ask is one round of queries.
func (s *survey) ask() {
	s.newest = lineage.Record{}
	clear(s.clusters)
	for _, reply := range peerquery.AskAll(s.addresses(), s.sight) {
		peer := reply.Value
		if reply.Err != nil {
			continue
		}
		s.clusters[reply.Address] = peer.Cluster
		if !peer.hasLog && !peer.doubts {
			s.bootstrap.mu.Lock()
			delete(s.bootstrap.witnesses, reply.Address)
			s.bootstrap.mu.Unlock()
		}
		waitsToBeAdded := peer.Cluster == 0
		switch {
		case peer.Cluster != s.own.Cluster && !waitsToBeAdded:
		case peer.Membership.Index > 0:
			s.reports[peer.Member] = startup.HasLog
		//mutant:false library-counts-a-member-in-doubt
		case peer.doubts:
			s.reports[peer.Member] = startup.NoReport
		case !peer.hasLog:
			s.reports[peer.Member] = startup.NoLog
		}
		if peer.Membership.Index > s.newest.Membership.Index {
			s.newest, s.newestAt = peer.Record, reply.Address
		}
	}
}

// evidence returns the reports of the other initial members, and names those that have none.
func (s *survey) evidence() (e startup.Evidence, missing []string) {
	var learners []startup.Report
	for _, m := range s.initial.Members {
		report := s.reports[m.ID]
		switch {
		case m.ID == s.own.Member:
			continue
		case m.Suffrage == raft.Voter:
			e.Others = append(e.Others, report)
		default:
			learners = append(learners, min(report, startup.NoLog)) // their logs make no quorum
		}
		if report == startup.NoReport {
			missing = append(missing, fmt.Sprintf("member %s at %s", m.ID.Hex(), m.Address))
		}
	}
	if e.NeedsArchive() { // otherwise the first leader was elected after they had confirmed
		e.Others = append(e.Others, learners...)
	}
	return e, missing
}

// actOnOlderCluster reports whether the member is known not to start for the first time, and stops or rejoins it.
func (s *survey) actOnOlderCluster() bool {
	listed, isListed := s.newest.Membership.Member(s.own.Member)
	isLost := isListed && listed.Incarnation != 0 && listed.Incarnation != s.own.Incarnation
	switch {
	case s.Host.Replacing(), isLost && s.config.AutoReplace: // a peer's rejection may have been first
		s.rejoin()
	case s.newest.Membership.Index == 0:
		return false
	case isLost:
		s.bootstrap.doubts.Store(true)
		s.Host.Refused(s.newest.Member, wire.WrongIncarnation, "it lists another data directory")
	case !isListed:
		s.bootstrap.doubts.Store(true)
		s.Members.Fail(host.RemovedWhileEmpty(s.newest.Member))
	case s.wasAddedAgain():
		s.rejoin()
	default:
		return false
	}
	return true
}

// isRecorded reports whether a peer's log has this very directory. The member has then lost nothing: it was stopped
// during the first start, after it had confirmed to the others.
func (s *survey) isRecorded() bool {
	listed, _ := s.newest.Membership.Member(s.own.Member)
	return listed.Incarnation == s.own.Incarnation
}

// wasAddedAgain reports whether the initial members will not confirm this one, because the cluster has other members
// by now. It lists this member without another directory.
func (s *survey) wasAddedAgain() bool {
	if e, _ := s.evidence(); !e.NeedsArchive() && e.MayBootstrap() {
		return false
	}
	if _, isInitial := s.initial.Member(s.newest.Member); !isInitial {
		return true
	}
	return slices.ContainsFunc(s.initial.Members, func(m raft.Member) bool {
		found, err := s.PeerAt(s.Ctx, s.newestAt).FindID(m.ID)
		return err == nil && found.Cluster == s.own.Cluster && found.Version > 0 && found.Member == 0
	})
}

// rejoin ends the hold of a member that must not act as an initial one. ReplaceSelf continues from there.
func (s *survey) rejoin() {
	var err error
	if s.beganAlone { // first: with that marker, a start would take the cluster's log for another bootstrap's
		s.guard.NotAlone()
		err = s.Host.NotAlone()
	}
	if err == nil {
		err = s.Host.SetReplacing(true)
	}
	if err != nil {
		s.Members.Fail(err)
		return
	}
	s.endBootstrapHold()
}

// witnessError is the cause of a hold because of the witness at an address. The caller holds the bootstrap's lock.
func (s *survey) witnessError(address string) error {
	way := "Make it reachable. To start over, stop it, and restart this member"
	if cluster := s.clusters[address]; cluster != 0 && cluster != s.own.Cluster {
		way = fmt.Sprintf("It is in cluster %x, as after a restore. To rejoin that, start with an empty directory, "+
			"and with Config.Join = %#[1]x instead of Config.Members. To start over, stop that cluster, and restart "+
			"this member", cluster)
	}
	return fmt.Errorf("this member has no data, but member %s at %s has dialed it, and may have data. %s",
		s.bootstrap.witnesses[address].Hex(), cmp.Or(address, "an unknown address"), way)
}
