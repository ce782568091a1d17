package starter

import (
	"context"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/server/rpc/surveyor"
)

// A namesake is a member that has the name of a joining server, at another peer URL (ADR 25).

const (
	// defaultName is the name of a server without --name. It identifies no member.
	defaultName = "default"
	// lostAfterDefault is how long a namesake must be silent to count as lost. It is longer than the reboot of a large
	// host, with a memory test and a file system check.
	lostAfterDefault = 30 * time.Minute
	// silenceGapMax is how long a silence may go unobserved. It allows for an election, and for replaceTimeout.
	silenceGapMax = time.Minute
	// surveyPause is the time between two surveys, each of which makes all members report.
	surveyPause = 2 * time.Second
)

// silence is a period in which this server has seen a quorum without a member, and no sign of that member.
type silence struct {
	member      uint64
	since, last time.Time
}

// extend records that a member is silent now.
func (s *silence) extend(member uint64) {
	now := time.Now()
	//mutant:false 2 unobserved-silence-counts
	if s.member != member || now.Sub(s.last) > silenceGapMax {
		s.member, s.since = member, now
	}
	s.last = now
}

// noteSilence records that a member is silent now. It returns when the member counts as lost, and whether it does.
func (s *starter) noteSilence(member uint64) (deadline time.Time, isLost bool) {
	s.silence.extend(member)
	deadline = s.silence.since.Add(s.lostAfter)
	return deadline, !time.Now().Before(deadline)
}

// askAboutNamesakes lets a server join beside its namesakes only while they serve. One that is down would stay in the
// quorum, and a rollout that goes on to the next host would lose that.
func (s *starter) askAboutNamesakes(ctx context.Context, all Roster, endpoint string) response {
	namesakes := all.named(s.Name)
	//mutant:true namesake-becomes-another-voter
	if len(namesakes) == 0 {
		return response{peers: startup.Unlisted}
	}
	presences, err := s.toJoin(s.joinTimeout()).presences(ctx, endpoint)
	if err != nil {
		return s.waitFor(namesakes[0], "could not be checked: "+err.Error())
	}
	// A duplicate that is down is an earlier move of the same rollout, whose original was stopped but not removed.
	for _, m := range slices.Concat(namesakes, all.duplicateVoters()) {
		if presences[m.ID] != surveyor.Serving {
			return s.askAboutAbsent(ctx, all, m, presences[m.ID])
		}
		if m.ID == s.silence.member {
			s.silence = silence{}
		}
	}
	r := response{peers: startup.Unlisted}
	for _, m := range namesakes {
		r.namesakes = append(r.namesakes, hex(m.ID))
	}
	return r
}

// askAboutAbsent decides whether this server waits for a member that does not serve, or replaces it.
func (s *starter) askAboutAbsent(ctx context.Context, all Roster, m *pb.Member, seen surveyor.Presence) response {
	// Of several members with one name, only the operator knows which one this server succeeds.
	isSuccessor := m.Name == s.Name && len(all.named(m.Name)) == 1
	switch {
	case isSuccessor && s.listensAt(ctx, addressesOf(m.PeerURLs)): // as if it advertised that URL
		return s.inPlaceOf(all, m)
	case seen == surveyor.Heard || s.mayBeRunning(ctx, all.Cluster, m):
		s.silence = silence{}
		return s.waitFor(m, "does not serve, but may be running")
	case seen != surveyor.Silent:
		return s.waitFor(m, "does not respond, and the other members have not confirmed that it is down")
	}
	state := "is down"
	switch mayReplace := isSuccessor && s.step.Settings.AutoReplace; {
	case mayReplace && s.Replica && !m.IsLearner: // a replacement keeps the role
		state += "; it is a voter, which a server with --replica does not replace"
	case mayReplace:
		deadline, isLost := s.noteSilence(m.ID)
		//mutant:true namesake-evicts-a-rebooting-member
		if isLost {
			s.Logger.Warn("replacing the member with this server's name, which has stayed down", "member-id", hex(m.ID),
				"down-for", time.Since(s.silence.since).Round(time.Second).String())
			return s.inPlaceOf(all, m)
		}
		state += "; this server replaces it if it stays down until " + deadline.UTC().Format(time.RFC3339)
	}
	r := s.waitFor(m, state)
	r.removable = m.ID
	return r
}

func (s *starter) waitFor(m *pb.Member, state string) response {
	prefix := ""
	if m.Name != s.Name {
		prefix = "it joins once the move of another member is complete, but "
	}
	return negative(startup.Namesake, "%w: %sthe member named %q, %x at %s, %s", condition.ErrNamesake, prefix,
		m.Name, m.ID, strings.Join(m.PeerURLs, ","), state)
}

// inPlaceOf is the response for a server that is a member's host, without its data directory.
func (s *starter) inPlaceOf(all Roster, m *pb.Member) response {
	r := s.listed(all.Cluster, m.ID, true)
	r.responded = all.peerAddresses(m.ID) // the leader dials the old address, so this server has to find the leader
	return r
}

// mayBeRunning reports whether anything but another member listens at a member's peer URLs. A member that is starting,
// waiting or paused responds to no query.
func (s *starter) mayBeRunning(ctx context.Context, cluster uint64, m *pb.Member) bool {
	return slices.ContainsFunc(s.describeAt(ctx, addressesOf(m.PeerURLs)).Replies, func(a survey.Reply) bool {
		if a.IsRunning() && a.Member != 0 {
			return a.Cluster == cluster && uint64(a.Member) == m.ID
		}
		ctx, cancel := context.WithTimeout(ctx, s.RTT().Timeout(dialTimeout, rtt.Step))
		defer cancel()
		conn, err := transport.Config{Network: s.Env.Network}.Connect(ctx, a.Address)
		if err == nil {
			conn.Close()
		}
		return err == nil
	})
}

// named returns the members with a name, unless that identifies no member.
func (r Roster) named(name string) []*pb.Member {
	if name == "" || name == defaultName {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.Members), func(m *pb.Member) bool { return m.Name != name })
}

// duplicateVoters returns the voters that share their name with another member.
func (r Roster) duplicateVoters() []*pb.Member {
	return slices.DeleteFunc(slices.Clone(r.Members), func(m *pb.Member) bool {
		return m.IsLearner || len(r.named(m.Name)) < 2
	})
}
