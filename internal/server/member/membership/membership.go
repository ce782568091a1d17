package membership

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Roster is the membership at one moment, as etcd's clients see it.
//
// Raft treats a new voter as a learner until it has caught up, and then promotes it automatically. Clients see a voter
// from the start, as in etcd: a client that has added a voter does not expect a learner, and would not promote it. A
// member that is being removed is not in the roster. One that is being demoted is a voter until that is complete.
type Roster struct {
	Members []*pb.Member  // sorted by ID
	want    []node.Member // the same members in the form of Change.Members, as a no-op change
	leaving []uint64
	status  node.Status
}

// Roster returns the members that this member knows.
func (s *Manager) Roster() Roster {
	known := map[uint64]kv.MemberAttributes{}
	for _, a := range s.Store.Members() {
		known[a.ID] = a
	}
	st := s.Node.Status()
	r := Roster{status: st}
	for _, m := range st.Members {
		id := uint64(m.ID)
		if m.Leaving && !part.IsSwitching(st) {
			r.leaving = append(r.leaving, id)
			continue
		}
		m.Name = "" // keeps the peer key, which the leader may pin while a change is on its way
		r.want = append(r.want, m)
		r.Members = append(r.Members, &pb.Member{
			ID: id, Name: known[id].Name, IsLearner: part.IsLearner(m),
			ClientURLs: known[id].ClientURLs, PeerURLs: s.PeerURLsOf(m, known[id].PeerURLs),
		})
	}
	slices.SortFunc(r.Members, func(a, b *pb.Member) int {
		if a.ID < b.ID {
			return -1
		}
		return 1
	})
	return r
}

// PeerURLsOf returns all of a member's peer URLs. The recorded or initial URLs are used only if they contain the
// address that Raft knows, because the address and the URLs do not change atomically.
func (s *Manager) PeerURLsOf(m node.Member, recorded []string) []string {
	atAddress := func(u string) bool { return etcdapi.PeerAddress(u) == m.Address }
	for _, urls := range [][]string{recorded, s.initialPeerURLs(uint64(m.ID))} {
		if slices.ContainsFunc(urls, atAddress) {
			return s.withTLSScheme(urls)
		}
	}
	return []string{transport.URLOf(m.Address, s.PeerTLS != nil && !s.PlainPeerURLs)}
}

// withTLSScheme returns peer URLs with https or unixs if peer TLS is required. The URLs may predate that setting.
func (s *Manager) withTLSScheme(urls []string) []string {
	if t := s.PeerTLS; t == nil || t.OrClear {
		return urls
	}
	secure := slices.Clone(urls)
	for i, u := range secure {
		if scheme, rest, _ := strings.Cut(u, ":"); scheme == "http" || scheme == "unix" {
			secure[i] = scheme + "s:" + rest
		}
	}
	return secure
}

func (r Roster) Find(id uint64) *pb.Member {
	if i := slices.IndexFunc(r.Members, func(m *pb.Member) bool { return m.ID == id }); i >= 0 {
		return r.Members[i]
	}
	return nil
}

// member returns the zero Member for an unknown ID.
func (r Roster) member(id uint64) node.Member {
	if i := slices.IndexFunc(r.want, func(m node.Member) bool { return uint64(m.ID) == id }); i >= 0 {
		return r.want[i]
	}
	return node.Member{}
}

// anyHasURL reports whether a member other than id has one of the peer URLs.
func (r Roster) anyHasURL(urls []string, id uint64) bool {
	return slices.ContainsFunc(r.Members, func(m *pb.Member) bool {
		return m.ID != id && slices.ContainsFunc(m.PeerURLs, func(u string) bool {
			return slices.ContainsFunc(urls, func(o string) bool { return etcdapi.SamePeerURL(u, o) })
		})
	})
}

// undialable returns a member other than id that a new member could not dial, or nil.
func (r Roster) undialable(id uint64) *pb.Member {
	for _, m := range r.Members {
		if m.ID != id && len(m.PeerURLs) > 0 && !slices.ContainsFunc(m.PeerURLs, etcdapi.IsDialable) {
			return m
		}
	}
	return nil
}

// started returns the number of voters other than id, and how many of them have started. A member that has not started
// has published no name.
func (r Roster) started(id uint64) (voters, started int) {
	for _, m := range r.Members {
		if m.ID == id || m.IsLearner {
			continue
		}
		voters++
		if m.Name != "" {
			started++
		}
	}
	return voters, started
}

// A voter may be added, promoted or removed only if a quorum of the resulting voters has started. These are exactly
// etcd's rules. Balsa does not need them for safety, because a server that has not started does not count toward
// quorum. They keep an operator from adding one server after another and starting none.

func (r Roster) mayAdd() bool {
	voters, started := r.started(0)
	return started == 1 && voters == 1 || started > (voters+1)/2
}

func (r Roster) mayPromote() bool {
	voters, started := r.started(0)
	return started+1 > (voters+1)/2
}

func (r Roster) mayRemove(id uint64) bool {
	voters, started := r.started(id)
	return started > voters/2
}

// notEnoughStarted returns the error for a change that these rules forbid, or nil if the client forces the change.
func (s *Manager) notEnoughStarted(ctx context.Context, now Roster) error {
	if forced(ctx) {
		return nil
	}
	why := "there would be no voter"
	if waiting := now.formatIDs(func(m node.Member) bool { return now.Find(uint64(m.ID)).Name == "" }); waiting != "" {
		why = "too few of the voters would have started; not started yet: " + waiting
	}
	etcdapi.SetReason(ctx, s.Store, why)
	return etcdapi.ErrNotEnoughStarted
}

// Without returns the members without id, for Change.Members.
func (r Roster) Without(id uint64) []node.Member {
	return slices.DeleteFunc(slices.Clone(r.want), func(m node.Member) bool { return uint64(m.ID) == id })
}

// With returns the members with id changed by set, for Change.Members.
func (r Roster) With(id uint64, set func(*node.Member)) []node.Member {
	want := slices.Clone(r.want)
	for i := range want {
		if uint64(want[i].ID) == id {
			set(&want[i])
		}
	}
	return want
}

// ChangeMembers starts a membership change. decide computes it from the current members, and returns a change without
// members if there is nothing to do.
//
// If another change has or may have intervened, decide is called again with retry set. Its goal may have been reached
// by then. ChangeMembers returns errors for the client.
func (s *Manager) ChangeMembers(ctx context.Context, decide func(r Roster, retry bool) (node.Change, error)) error {
	return s.startChange(ctx, func(now Roster, retry bool) (node.Change, error) {
		if part.IsSwitching(now.status) { // Apart would split it
			return node.Change{}, errSwitching
		}
		change, err := decide(now, retry)
		// Every call changes one member, and must not wait for the server of another change, which may never
		// start.
		change.Apart, change.Force = true, forced(ctx)
		return change, err
	})
}

// startChange is ChangeMembers for any kind of change. It waits while decide returns errSwitching.
func (s *Manager) startChange(ctx context.Context, decide func(r Roster, retry bool) (node.Change, error)) error {
	waiting, cancel := callctx.Deadline(ctx, s.Timeout)
	defer cancel()
	for retry := false; ; {
		if _, err := s.Node.Read(waiting, balsa.Linearizable); err != nil {
			return etcdapi.ReadError(ctx, err)
		}
		r := s.Roster()
		change, err := decide(r, retry)
		if err == errSwitching && wakeup.Sleep(waiting, s.switchTick()) {
			continue
		}
		if err != nil || len(change.Members) == 0 {
			return err
		}
		change.Base, change.Begin = r.status.MembersVersion, true
		if err = s.Node.ChangeMembers(waiting, change); err == nil {
			return nil
		}
		var rejected *balsa.ChangeError
		stale := errors.As(err, &rejected) && rejected.Reason == balsa.ChangeStale
		if !stale && !errors.Is(err, balsa.ErrSuperseded) {
			if rejected != nil {
				etcdapi.SetReason(ctx, s.Store, rejected.Detail)
			}
			return etcdapi.ChangeError(ctx, err)
		}
		retry = true
	}
}

// memberPollInterval is how often awaitMember checks whether a change is done. A change takes a few round trips.
const memberPollInterval = 2 * time.Millisecond

// awaitMember waits until done returns true for a member in the local membership. If there is no such member, done gets
// the zero Member.
func (s *Manager) awaitMember(ctx context.Context, id uint64, done func(node.Member) bool) error {
	waiting, cancel := callctx.Deadline(ctx, s.Timeout)
	defer cancel()
	for {
		var m node.Member
		for _, known := range s.Node.Status().Members {
			if uint64(known.ID) == id {
				m = known
			}
		}
		if done(m) {
			return nil
		}
		select {
		case <-time.After(memberPollInterval):
		case <-waiting.Done():
			return etcdapi.ReadError(ctx, waiting.Err())
		case <-s.Node.Done():
			return etcdapi.ReadError(ctx, s.Node.Err())
		}
	}
}

// initialPeerURLs is nil for a member that has joined later.
func (s *Manager) initialPeerURLs(id uint64) []string {
	m, _ := s.Initial(id)
	return m.PeerURLs
}
