package starter

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/resume"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

const (
	// reportTimeout allows for a TLS handshake on a distant link, and for reads from a slow disk.
	reportTimeout = 3 * time.Second
	// reportWait is how long a member waits for the first report. Its peers may be starting too.
	reportWait = 5 * time.Second
	// floorWait is how long a member that may resume waits until the other reverted members know that too. Once there
	// is a leader, they would have to be replaced instead.
	floorWait = 10 * time.Second
	// rereadInterval keeps a waiting member from reading a corrupt WAL continuously.
	rereadInterval = 30 * time.Second
)

// reverted is what a start knows about a directory that is marked as reverted.
type reverted struct {
	own        resume.Report
	served     atomic.Pointer[resume.Report] // a copy of own, for the peer port
	members    raft.Configuration            // of the newest log that was reported
	loadedAt   time.Time
	hasMetPeer bool
	floor      *resume.Floor
	judgedAt   time.Time
}

// askAsReverted finds out whether the directory is a copy beside its original, can be replaced, or may resume.
func (s *starter) askAsReverted(ctx context.Context) response {
	v, err := s.loadReverted()
	if err != nil {
		r := s.askForReplacement(ctx, nil)
		if r.cause != nil {
			r.cause = fmt.Errorf("%w; its log cannot be compared with theirs: %v", r.cause, err)
		}
		return s.withoutReports(r)
	}
	_ = s.waiter.ServePeers(s.servePeer) // a wait reports the error
	// A silent peer makes a round take seconds, during which another one may start.
	isLastRound := time.Since(v.loadedAt) >= s.RTT().Timeout(reportWait, rtt.Query)
	lookup := s.askForReplacement(ctx, otherAddresses(v.members, v.own.Member))
	if lookup.peers == startup.Successor {
		return lookup
	}
	others, isListedHere := s.collectReports(ctx, v)
	if lookup.peers == startup.Unlisted {
		return s.warnIfOnlyCopy(lookup, v.own, others)
	}
	if v.floor != nil {
		return v.awaitOtherFloors(others, s.RTT())
	}
	v.hasMetPeer = v.hasMetPeer || len(others) > 0
	switch j := resume.Judge(v.own, others); {
	case j.Verdict == resume.LostWrite:
		return negative(startup.Forked, "%w: %s has committed entries up to %d, and the cluster has continued without "+
			"some of them", datadir.ErrLostWrite, s.Dir, v.own.Committed.Index)
	case j.Verdict == resume.OtherBootstrap:
		return negative(startup.Forked, "%w: the other members have bootstrapped the cluster again in empty "+
			"directories, and lack the entries of %s", datadir.ErrLostWrite, s.Dir)
	case !v.hasMetPeer && !isLastRound:
		return negative(startup.NoQuorum, "no other member has reported its log yet")
	case !v.hasMetPeer, j.Verdict == resume.Serving:
		return s.withoutReports(lookup)
	case j.Verdict != resume.Stranded:
		return response{peers: startup.NoQuorum, cause: v.explain(j, others)}
	//mutant:false copy-resumes-beside-its-original
	case !isListedHere:
		return negative(startup.NoQuorum, "this server does not reach itself at the peer URL that the cluster lists")
	default:
		v.floor, v.judgedAt, v.own.HasFloor = &j.Floor, time.Now(), true
		v.served.Store(new(v.own))
		return v.awaitOtherFloors(others, s.RTT())
	}
}

// warnIfOnlyCopy adds a warning to the response for an apparent copy. It may be the original, whose place an older copy
// has taken.
func (s *starter) warnIfOnlyCopy(lookup response, own resume.Report, others []resume.Report) response {
	if own.Last.Index > 0 && !slices.ContainsFunc(others, own.IsPrefixOf) {
		save := remedy.Args{Dir: s.Dir}.Do(remedy.Salvage, `save them with "{command}"`)
		lookup.cause = fmt.Errorf("%w. No responding member is known to have all its entries, so keep it. If the "+
			"cluster lacks writes, %w", lookup.cause, save.Err())
	}
	return lookup
}

// withoutReports leaves the decision to the lookup. A member that exits names the revert, and not a silent peer.
func (s *starter) withoutReports(lookup response) response {
	if !s.step.Settings.AutoReplace && lookup.peers != startup.Unlisted {
		lookup.cause = nil
	}
	return lookup
}

// loadReverted reads the directory's log, once.
func (s *starter) loadReverted() (*reverted, error) {
	if v := s.reverted.Load(); v != nil {
		return v, nil
	}
	own, err := s.readLog()
	if err != nil {
		return nil, err
	}
	own.Reverted, own.Nonce = true, rand.Uint64()|1
	v := &reverted{own: own, members: own.Members(), loadedAt: time.Now()}
	v.served.Store(&own)
	s.reverted.Store(v)
	return v, nil
}

// failedRead is the last failure to read the directory's log.
type failedRead struct {
	err     error
	retryAt time.Time
}

func (s *starter) readLog() (resume.Report, error) {
	state := s.step.State
	switch {
	case len(state.Divergences) > 0 || state.HasForeignStore():
		return resume.Report{}, fmt.Errorf("%s does not have an intact server's state", state.Dir)
	case time.Now().Before(s.failedRead.retryAt):
		return resume.Report{}, s.failedRead.err
	}
	r, err := recovery.ReadLog(vfs.OS(), state)
	if err != nil && !errors.Is(err, vfs.ErrLocked) {
		s.failedRead = failedRead{err, time.Now().Add(rereadInterval)}
	}
	return r, err
}

// collectReports asks every member at its listed address. It also reports whether this server is at its own.
func (s *starter) collectReports(ctx context.Context, v *reverted) (others []resume.Report, isListedHere bool) {
	asked := v.members
	found := s.askForReports(ctx, v)
	v.members = resume.Newest(slices.AppendSeq([]resume.Report{v.own}, maps.Values(found))).Members()
	if !slices.Equal(v.members.Members, asked.Members) {
		found = s.askForReports(ctx, v)
	}
	for _, m := range v.members.Members {
		r, responds := found[m.ID]
		switch {
		case m.ID != v.own.Member && responds:
			others = append(others, r)
		case m.ID == v.own.Member && responds:
			isListedHere = r.Nonce == v.own.Nonce
		}
	}
	return others, isListedHere
}

func (s *starter) askForReports(ctx context.Context, v *reverted) map[raft.NodeID]resume.Report {
	found := map[raft.NodeID]resume.Report{}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, m := range v.members.Members {
		asking.Go(func() {
			r, err := s.askForReport(ctx, m.Address)
			mu.Lock()
			defer mu.Unlock()
			if err == nil && r.ClusterID == v.own.ClusterID && r.Member == m.ID {
				found[m.ID] = r
			}
		})
	}
	asking.Wait()
	return found
}

func (s *starter) askForReport(ctx context.Context, peer string) (resume.Report, error) {
	ctx, cancel := context.WithTimeout(ctx, s.RTT().Timeout(reportTimeout, rtt.Query))
	defer cancel()
	conn, err := s.PeerDialer(s.RTT()).Connect(ctx, peer)
	if err != nil {
		return resume.Report{}, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if _, err := conn.Write(wire.AppendHello(nil, peerquery.LogReport())); err != nil {
		return resume.Report{}, err
	}
	return resume.ReadReport(conn)
}

func (v *reverted) awaitOtherFloors(others []resume.Report, e rtt.Estimate) response {
	lacksFloor := func(r resume.Report) bool { return r.Reverted && !r.HasFloor }
	if slices.ContainsFunc(others, lacksFloor) && time.Since(v.judgedAt) < e.Timeout(floorWait, rtt.Procedure) {
		return negative(startup.NoQuorum, "it resumes as soon as the other reverted members have compared the logs")
	}
	return response{peers: startup.Stranded}
}

// explain says why the member cannot resume.
func (v *reverted) explain(j resume.Judgment, others []resume.Report) error {
	var list []string
	switch j.Verdict {
	case resume.Incomplete:
		for _, m := range j.Missing {
			list = append(list, m.ID.Hex()+" at "+m.Address)
		}
		return fmt.Errorf("the cluster has no leader, and can continue from its newest data directory only once all "+
			"voters are present: %w", remedy.Do(remedy.StartMembers, "start %s", strings.Join(list, ", ")).Err())
	case resume.Forked:
		return v.explainFork(append([]resume.Report{v.own}, others...))
	}
	return errors.New("the other members have not elected a leader yet")
}

func (v *reverted) explainFork(all []resume.Report) error {
	var list []string
	advice := remedy.Do(remedy.ForceNewCluster, "start the one whose writes you want to keep with "+
		"--force-new-cluster. A higher term does not mean newer writes")
	for _, r := range all {
		m, _ := v.members.Member(r.Member)
		subject := m.Address
		if r.Reverted {
			subject += ", an older copy,"
		}
		end := fmt.Sprintf("%s ends at %v", subject, r.Last)
		if r.Committed.Compare(r.Last) > 0 { // or the newest copy would look like the oldest
			end += fmt.Sprintf(", but had committed entries up to %d", r.Committed.Index)
		}
		list = append(list, end)
		if r.Lost.Compare(r.Last) > 0 { // a forced start fails if the store is ahead of the log
			advice = remedy.Join(
				remedy.Do(remedy.PlanRecovery, `run "{command}", because one of the logs is incomplete. `),
				remedy.Do(remedy.MountVolume,
					"But if a WAL's volume is not mounted, mount it and start them again instead"))
		}
	}
	return fmt.Errorf("no member's log is known to contain all others (%s): stop all members, and %w; see %s",
		strings.Join(list, "; "), advice.Err(), manual.URL("docs/operate/reverted-disk.md"))
}
