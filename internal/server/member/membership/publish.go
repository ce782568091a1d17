package membership

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// The exponential backoff between attempts to publish.
const (
	publishPauseMin = 50 * time.Millisecond
	publishPauseMax = 2 * time.Second
)

// publish replicates this member's name and client URLs, and retries until it succeeds. Success shows that the cluster
// accepts writes. It returns false if ctx ends first.
func (s *Manager) publish(ctx context.Context) bool {
	self := new(s.Self())
	for pause := publishPauseMin; ; pause = min(2*pause, publishPauseMax) {
		err := s.PublishOnce(ctx, self)
		if err == nil {
			s.Logger.Info("published local member to cluster through raft",
				"local-member-id", etcdapi.HexID(self.ID), "name", self.Name, "client-urls", self.ClientURLs,
				"cluster-id", etcdapi.HexID(s.Node.Status().Cluster))
			return true
		}
		s.Logger.Log(ctx, slog.LevelDebug, "could not publish local member yet", "error", err)
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return false
		case <-s.Node.Done():
			return false
		}
	}
}

// recordAttemptsQuiet allows for the members of a new cluster, which all change the membership at once.
const recordAttemptsQuiet = 5

// record retries a membership change that records one of this member's settings, until it succeeds or ctx ends.
func (s *Manager) record(ctx context.Context, setting string, change func() error) {
	for attempt := 1; s.Node.Err() == nil; attempt++ {
		err := change()
		if err == nil || !wakeup.Wait(ctx, publishPauseMax) {
			return
		}
		if attempt == recordAttemptsQuiet {
			s.Logger.Warn("failed to record "+setting+" of this member; will retry", "error", err)
		}
	}
}

// logPeers logs the connected peers with etcd's message, which Bitnami's entrypoint takes as proof of membership. So it
// must follow publish: a removed member can connect, too.
func (s *Manager) logPeers() {
	for _, c := range s.Node.Connections() {
		if c.Connected {
			s.Logger.Info("established TCP streaming connection with remote peer",
				"local-member-id", etcdapi.HexID(s.ID), "remote-peer-id", c.ID.Hex())
		}
	}
}

// IsUnpublished reports whether the member list still shows this member as unstarted.
func (s *Manager) IsUnpublished() bool {
	return part.HasPublished(s.Self()) && !part.IsPublished(s.Store.Members(), balsa.NodeID(s.ID))
}

func (s *Manager) PublishOnce(ctx context.Context, self *kv.MemberAttributes) error {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	// Until the member has caught up, the attributes in its store may be stale.
	if _, err := s.Node.Read(ctx, balsa.Linearizable); err != nil {
		return err
	}
	if err := s.NewHistory.Start(ctx); err != nil {
		return err
	}
	if err := s.Levels.RaiseAtStart(ctx); err != nil {
		return err
	}
	if !published(s.Store.Members(), self) { // otherwise an earlier start has published it
		result, err := s.Node.Propose(ctx, kv.Command{Publish: self})
		if err := errors.Join(err, result.Value.Err); err != nil {
			return err
		}
	}
	if err := s.publishPeerURLs(ctx); err != nil {
		return err
	}
	return s.deleteRemoved(ctx)
}

// publishPeerURLs records this member's configured peer URLs, if there are several. It leaves the recorded URLs alone
// if one of them has this member's current address, because they are newer than the flags.
func (s *Manager) publishPeerURLs(ctx context.Context) error {
	urls := s.configuredPeerURLs()
	atAddress := s.atOwnAddress()
	recorded := slices.ContainsFunc(s.Store.Members(), func(m kv.MemberAttributes) bool {
		return m.ID == s.ID && slices.ContainsFunc(m.PeerURLs, atAddress)
	})
	if len(urls) < 2 || recorded || !slices.ContainsFunc(urls, atAddress) {
		return nil
	}
	result, err := s.Node.Propose(ctx, kv.Command{PeerURLs: &kv.MemberPeerURLs{ID: s.ID, URLs: urls}})
	return errors.Join(err, result.Value.Err)
}

// recordPeerURLs records all of a member's peer URLs, if there are several now or were before, or if the scheme has to
// be kept: Raft knows only the address.
func (s *Manager) recordPeerURLs(ctx context.Context, id uint64, urls []string, keepScheme bool) error {
	hasRecord := func(a kv.MemberAttributes) bool { return a.ID == id && len(a.PeerURLs) > 0 }
	if len(urls) == 1 && !keepScheme && !slices.ContainsFunc(s.Store.Members(), hasRecord) {
		return nil
	}
	waiting, cancel := callctx.Deadline(ctx, s.Timeout)
	defer cancel()
	result, err := s.Node.Propose(waiting, kv.Command{PeerURLs: &kv.MemberPeerURLs{ID: id, URLs: urls}})
	if err != nil {
		return etcdapi.ProposeError(ctx, err)
	}
	return result.Value.Err
}

// configuredPeerURLs returns this member's peer URLs from the configuration of this run.
func (s *Manager) configuredPeerURLs() []string {
	if len(s.PeerURLs) > 0 {
		return s.PeerURLs
	}
	return s.initialPeerURLs(s.ID)
}

// atOwnAddress returns a predicate that reports whether a peer URL has this member's address in the membership.
func (s *Manager) atOwnAddress() func(peerURL string) bool {
	address := ""
	for _, m := range s.Node.Status().Members {
		if uint64(m.ID) == s.ID {
			address = m.Address
		}
	}
	return func(u string) bool { return etcdapi.PeerAddress(u) == address }
}

// moveTimeout is how long the cluster may take, after startup, to record the new address of a member that has moved.
const moveTimeout = time.Minute

// updatePeerURLs waits until the cluster has recorded the new address of a member that has moved, and then records its
// peer URLs, if there are several.
func (s *Manager) updatePeerURLs(ctx context.Context) {
	if len(s.configuredPeerURLs()) < 2 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	for !slices.ContainsFunc(s.configuredPeerURLs(), s.atOwnAddress()) {
		select {
		case <-time.After(publishPauseMax):
		case <-ctx.Done():
			return
		case <-s.Node.Done():
			return
		}
	}
	if err := s.publishPeerURLs(ctx); err != nil {
		s.Logger.Warn("failed to record the peer URLs of this member", "error", err)
	}
}

func published(all []kv.MemberAttributes, self *kv.MemberAttributes) bool {
	return slices.ContainsFunc(all, func(m kv.MemberAttributes) bool {
		return m.ID == self.ID && m.Name == self.Name && slices.Equal(m.ClientURLs, self.ClientURLs)
	})
}

// forgetInterval is how often a leader checks for records of removed members. Usually there are none, because the
// member that serves a removal deletes them too.
const forgetInterval = time.Second

// forgetRemoved deletes the attributes of removed members while this member is the leader. A member that removes itself
// cannot do that, and one that removes another may stop first. Without this loop, such a member's client URLs would be
// listed forever.
func (s *Manager) forgetRemoved(ctx context.Context) {
	for wakeup.Wait(ctx, forgetInterval) && s.Node.Err() == nil {
		if st := s.Node.Status(); st.Leader != st.ID {
			continue
		}
		waiting, cancel := context.WithTimeout(ctx, s.Timeout)
		if err := s.deleteRemoved(waiting); err != nil {
			s.Logger.Debug("failed to delete attributes of removed member; will retry", "error", err)
		}
		cancel()
	}
}

// deleteRemoved deletes the records of servers that are no longer members.
//
// It cannot delete the record of a member that was just added. A record is written after the addition. So a member
// that has applied the record knows a configuration with the new member, or a later one.
func (s *Manager) deleteRemoved(ctx context.Context) error {
	//mutant:later new-members-record-deleted
	known := s.Store.Members() // before the status: otherwise it could have a member that was added after the status
	members := s.Node.Status().Members
	for _, a := range known {
		if slices.ContainsFunc(members, func(m node.Member) bool { return uint64(m.ID) == a.ID }) {
			continue
		}
		if _, err := s.Node.Propose(ctx, kv.Command{Forget: &kv.ForgetMember{ID: a.ID}}); err != nil {
			return err
		}
	}
	return nil
}
