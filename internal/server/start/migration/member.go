package migration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/listener/waiting"
	"github.com/balsa-raft/balsa/internal/server/offline/restore"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// member is a swapped member. The goroutine of await owns the fields after peers.
type member struct {
	Config
	files layout
	etcd  *etcddata.Dir
	log   etcddata.Log
	tasks sync.WaitGroup
	fail  context.CancelCauseFunc

	waiter *waiting.Waiter

	mu       sync.Mutex
	vote     vote
	prepared bool

	peers peers

	preparation       *preparation
	start             *etcddata.Log // the log that the prepared store has caught up with, or nil
	cannotCatchUpWith uint64        // a member whose log this one cannot catch up with
}

// handle carries out a request, and returns the status after it. A vote is durable before anyone learns of it.
func (m *member) handle(r request) (status, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	next, err := m.vote, error(nil)
	switch r.Op {
	case opPromise:
		next, err = m.vote.promise(r.Ballot), m.files.fence()
	case opAccept:
		next, err = m.vote.accept(r.Ballot), m.files.fence()
	}
	if err == nil && next != m.vote {
		err = m.files.writeVote(next)
	}
	if err != nil {
		m.fail(err)
		return status{}, err
	}
	m.vote = next
	return status{Log: m.log, DB: m.etcd.Summary, Vote: m.vote, Prepared: m.prepared}, nil
}

func (m *member) setPrepared(yes bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.prepared = yes
}

// await returns once this member is the initial member, or can join it. It has then written work("new").
func (m *member) await(ctx context.Context) error {
	defer func() { m.preparation.close() }()
	m.peers.awaitFirstPolls(ctx)
	for ctx.Err() == nil {
		if done, err := m.step(ctx); done || err != nil {
			return err
		}
		select {
		case <-m.peers.changed:
		case <-time.After(pollSlow):
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}

// step does what the latest polls allow.
func (m *member) step(ctx context.Context) (done bool, err error) {
	self, _ := m.handle(request{Op: opStatus})
	view, swapped := m.peers.view(), map[uint64]status{m.log.Member: self}
	for id, p := range view {
		hasConfiguration := p.running != nil && p.running.Version > 0
		if hasConfiguration && p.running.Incarnation == 0 && !m.isAheadOf(p) {
			if uint64(p.running.Member) == m.log.Member {
				return true, m.join(p)
			} else if uint64(p.running.Version) >= m.log.LastIndex {
				return false, m.removed()
			}
		}
		if p.swapped != nil {
			swapped[id] = *p.swapped
		}
	}
	best, quorum := m.bestLog(swapped)
	m.watch(ctx, best.Log.Members)
	f := lastAccepted(votesOf(swapped))
	_, responds := swapped[f]
	// The initial member does not respond while it restarts. Converting the db then would only prolong the pause.
	if !quorum && (f == 0 || responds) {
		m.reportMissing(best.Log, view)
		m.startPreparing(ctx)
		return false, m.preparationError()
	}
	m.peers.pollFaster()
	isPrepared := func(s status) bool { return s.Prepared && s.Log.Member != m.log.Member }
	switch {
	case f != 0 && f != m.log.Member:
		m.report("waiting for the member that starts the Balsa cluster", nameOf(best.Log, f))
	case !m.isVoterIn(best.Log), m.cannotCatchUpWith == best.Log.Member,
		m.preparation == nil && f == 0 && slices.ContainsFunc(slices.Collect(maps.Values(swapped)), isPrepared):
		m.setPrepared(false)
		m.report("waiting for another member to start the Balsa cluster", "")
	default:
		m.startPreparing(ctx)
		if m.preparation.isDone() && m.preparation.err == nil {
			return m.tryBootstrap(ctx)
		}
	}
	return false, m.preparationError()
}

// isAheadOf reports whether etcd has run here after the point from which a Balsa member continues, as after a rollback
// that this peer has missed. Joining it would discard what etcd has acknowledged since. Without a recorded origin, the
// peer's last configuration is the best bound.
func (m *member) isAheadOf(p peer) bool {
	if p.origin.Index == 0 {
		return m.log.Commit > uint64(p.running.Version)
	}
	// A restore by etcdutl keeps the IDs, but starts the log again.
	restored := uint64(m.etcd.Revision) > p.origin.Revision || m.log.Restored && p.origin.Term > 1
	return m.log.Commit > p.origin.Index || m.log.LastTerm > p.origin.Term || restored
}

// isVoterIn reports whether the last configuration of a log lets this member campaign, as the initial member must.
func (m *member) isVoterIn(l etcddata.Log) bool {
	return slices.Contains(l.Voters[len(l.Voters)-1], m.log.Member)
}

func (m *member) startPreparing(ctx context.Context) {
	if m.preparation == nil {
		m.preparation = m.prepare(ctx)
	}
}

func (m *member) preparationError() error {
	if m.preparation != nil && m.preparation.isDone() && m.preparation.err != nil {
		return fmt.Errorf("convert etcd's db: %w", m.preparation.err)
	}
	return nil
}

// bestLog returns the member with the most up-to-date log, and whether these members are a quorum, so that etcd cannot
// commit without them.
func (m *member) bestLog(members map[uint64]status) (best status, quorum bool) {
	if lastAccepted(votesOf(members)) == m.log.Member {
		// All others wait for this member, which caught up with the best log of another quorum before it restarted.
		members = maps.Clone(members)
		delete(members, m.cannotCatchUpWith)
	}
	best = members[m.log.Member]
	for _, id := range slices.Sorted(maps.Keys(members)) {
		if isAhead(members[id], best) {
			best = members[id]
		}
	}
	return best, hasQuorum(best.Log.Voters, func(id uint64) bool { _, ok := members[id]; return ok })
}

// isAhead compares logs as Raft does. Members that were restored from different snapshots have equal logs.
func isAhead(a, b status) bool {
	c := cmp.Or(cmp.Compare(a.Log.LastTerm, b.Log.LastTerm), cmp.Compare(a.Log.LastIndex, b.Log.LastIndex))
	hasNewerDB := a.DB.Index == b.DB.Index && a.DB.Revision > b.DB.Revision
	return c > 0 || c == 0 && hasNewerDB
}

func votesOf(members map[uint64]status) map[uint64]vote {
	votes := map[uint64]vote{}
	for id, s := range members {
		votes[id] = s.Vote
	}
	return votes
}

// tryBootstrap brings the prepared store up to date, and campaigns.
func (m *member) tryBootstrap(ctx context.Context) (done bool, err error) {
	// A poll can be seconds old. If its member runs etcd again, the others must remain able to do the same.
	if _, quorum := m.bestLog(m.broadcast(ctx, opStatus, ballot{})); !quorum {
		return false, nil
	}
	fenced := m.broadcast(ctx, opPromise, ballot{})
	best, quorum := m.bestLog(fenced)
	if _, self := fenced[m.log.Member]; !self || !quorum {
		return false, nil
	}
	if m.start == nil {
		if err := m.build(ctx, best, fenced); err != nil || m.start == nil {
			return false, err
		}
	}
	b := ballot{Member: m.log.Member}
	for _, s := range fenced {
		b.Round = max(b.Round, s.Vote.Promised.Round+1)
	}
	broadcast := func(op operation, b ballot) map[uint64]vote { return votesOf(m.broadcast(ctx, op, b)) }
	if !campaign(b, m.start.Voters, broadcast) {
		wakeup.Sleep(ctx, rand.N(pollFast)) // or two candidates could outbid each other forever
		return false, nil
	}
	return true, m.bootstrap(*m.start)
}

// build catches up with the best log of a fenced quorum, and sets m.start if that succeeds.
func (m *member) build(ctx context.Context, best status, fenced map[uint64]status) error {
	start := best.Log
	if !m.isVoterIn(start) {
		return nil
	}
	start.LastIndex = max(start.LastIndex, m.etcd.Index)
	for _, s := range fenced {
		start.Term = max(start.Term, s.Log.Term, s.Log.LastTerm) // some clients reject a lower term
	}
	m.Logger.Info("etcd has lost its quorum; continuing from the best log", "member", nameOf(start, start.Member),
		"last-index", start.LastIndex, "applied-index", m.etcd.Index)
	err := m.catchUp(ctx, m.preparation.store, best)
	if err == nil {
		m.start = &start
		if err := m.continuation(start).Require(m.preparation.store); err != nil {
			return err
		}
		return seal(m.preparation.store, start)
	}
	if condition.Of(err) == condition.Invalid || start.Member == m.log.Member || ctx.Err() != nil {
		return err
	}
	m.Logger.Warn("failed to catch up with the best log", "member", nameOf(start, start.Member), "cause", err.Error())
	if errors.Is(err, errCannotCatchUp) {
		m.cannotCatchUpWith = start.Member
	}
	m.setPrepared(false)
	err = m.preparation.close()
	m.preparation = nil
	return err
}

// continuation says whether the cluster continues etcd's history. It does, unless writes may have been lost. A
// forced directory may lag behind the others, or be an old copy.
func (m *member) continuation(start etcddata.Log) restore.Continuation {
	//mutant:false 1 etcds-restore-continues-the-old-history
	mayLackWrites := start.Restored || m.ForceNew
	return restore.Continuation{IsExactCopy: !mayLackWrites}
}

// configuration converts etcd's members to a Raft configuration.
func (m *member) configuration(members []etcddata.Member) raft.Configuration {
	byID := map[raft.NodeID]etcddata.Member{}
	for _, o := range members {
		byID[raft.NodeID(o.ID)] = o
	}
	c := raft.NewConfiguration(slices.Sorted(maps.Keys(byID))...)
	for i := range c.Members {
		o := &c.Members[i]
		// Of several URLs, the first may be dead.
		o.Address = cmp.Or(m.peers.view()[uint64(o.ID)].at, addressesOf(byID[o.ID])[0])
		if byID[o.ID].IsLearner {
			o.Suffrage, o.Target = raft.Learner, raft.Learner
		}
	}
	return c
}

// bootstrap writes the data directory of the initial member.
func (m *member) bootstrap(start etcddata.Log) error {
	m.Logger.Info("starting the Balsa cluster with etcd's data", "index", start.LastIndex, "term", start.Term)
	revision, _ := m.preparation.store.Revision()
	origin := datadir.Origin{
		Kind: datadir.Migrated, Index: start.LastIndex, Term: start.Term, Revision: uint64(revision),
	}
	if err := m.preparation.close(); err != nil {
		return err
	}
	b := host.BootstrapData{
		Members: m.configuration(start.Members), Index: raft.Index(start.LastIndex), Term: raft.Term(start.Term),
	}
	if err := m.adopt(b, origin); err != nil {
		return err
	}
	return m.moveStore()
}

// join writes the data directory of a member that gets its state from the leader.
func (m *member) join(via peer) error {
	m.Logger.Info("the cluster runs Balsa; joining it", "via", via.Name)
	// This member's log may be from before it was added. It votes only if its initial configuration names it.
	members := slices.Concat([]etcddata.Member{{ID: m.log.Member}}, m.log.Members)
	return errors.Join(m.files.fence(), m.adopt(host.BootstrapData{Members: m.configuration(members)}, via.origin))
}

func (m *member) adopt(b host.BootstrapData, origin datadir.Origin) error {
	const group = 1 // of balsa.Open
	b.Group, b.ID, b.ClusterID = group, raft.NodeID(m.log.Member), m.log.Cluster
	b.Rand = rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	if err := osfile.RemoveAll(m.files.work("new")); err != nil {
		return err
	}
	if err := host.Adopt(vfs.OS(), m.files.work("new"), b); err != nil {
		return err
	}
	return origin.Write(vfs.OS(), m.files.work("new"), m.log.Cluster)
}

func (m *member) removed() error {
	return condition.New(condition.Removed, fmt.Errorf("member %x was removed from its cluster, which now runs Balsa: "+
		"to add this server again, empty %s and start it with --join", m.log.Member, m.Dir), nil)
}

// restoredWithOtherTool is needed because etcdutl and Balsa derive different cluster IDs from the same snapshot.
const restoredWithOtherTool = "cannot join the other members: etcd's own etcdutl has restored this data directory, " +
	"and not theirs. If they are still to be restored, use that program there too. Otherwise stop this member, move " +
	"its data directory aside, and restore it with their program, snapshot and flags"

// reportMissing names the voters that are not swapped.
func (m *member) reportMissing(best etcddata.Log, view map[uint64]peer) {
	var missing []string
	message := "waiting for a majority of the etcd cluster to be restarted as Balsa"
	for _, id := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(best.Voters...)))) {
		switch p := view[id]; {
		case id == m.log.Member || p.swapped != nil:
		case p.running != nil && p.running.Version > 0 && m.isAheadOf(p):
			missing = append(missing, nameOf(best, id)+" (it runs Balsa from another state of etcd, so this member "+
				"does not join it: it may have missed a rollback; run \"balsa doctor\" with all endpoints)")
		case p.running != nil && p.running.Incarnation != 0:
			missing = append(missing, nameOf(best, id)+" (it runs Balsa, and knows this member with another data "+
				"directory: run \"balsa doctor\" with all endpoints)")
		case p.err == errOtherCluster && m.log.Restored:
			message = restoredWithOtherTool
			fallthrough
		case p.err != nil:
			missing = append(missing, fmt.Sprintf("%s (%s: %v)", nameOf(best, id), p.address(), rootCause(p.err)))
		default:
			missing = append(missing, nameOf(best, id))
		}
	}
	m.report(message, strings.Join(missing, ", "))
}

// rootCause drops the parts of an error that differ from one attempt to the next, such as a local port.
func rootCause(err error) error {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return err
}

func nameOf(l etcddata.Log, id uint64) string {
	if i := slices.IndexFunc(l.Members, func(m etcddata.Member) bool { return m.ID == id && m.Name != "" }); i >= 0 {
		return l.Members[i].Name
	}
	return fmt.Sprintf("%x", id)
}
