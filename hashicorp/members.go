package hashicorp

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
)

func memberOf(s raft.Server) balsa.Member {
	return balsa.Member{ID: ID(s.ID), Name: string(s.ID), Address: string(s.Address), Learner: s.Suffrage != raft.Voter}
}

func (r *Raft) serverOf(m balsa.Member) raft.Server {
	s := raft.Server{ID: raft.ServerID(cmp.Or(m.Name, m.ID.Hex())), Address: raft.ServerAddress(m.Address)}
	if m.Name == "" && m.ID == ID(r.conf.LocalID) { // a restore need not name its members
		s.ID = r.conf.LocalID
	}
	if m.Address == r.network.address {
		s.Address = r.LocalAddr() // applications look for their Advertise address, even if it has port 0
	}
	if m.Learner {
		s.Suffrage = raft.Nonvoter
	}
	return s
}

func (r *Raft) configurationOf(members []balsa.Member) raft.Configuration {
	return r.configurationWith(members, r.acceptedLearner(members))
}

// configurationWith lists the learner accepted as a Voter, as long as the fault tolerance does not depend on it.
func (r *Raft) configurationWith(members []balsa.Member, accepted balsa.NodeID) (c raft.Configuration) {
	voters, _ := countVoters(members)
	for _, m := range members {
		if m.Promoting && m.ID == accepted && toleratesAsMuch(voters, voters+1) {
			m.Learner = false
		}
		c.Servers = append(c.Servers, r.serverOf(m))
	}
	slices.SortFunc(c.Servers, func(a, b raft.Server) int { return cmp.Compare(a.ID, b.ID) })
	return c
}

// acceptedLearner returns the learner for which AddVoter has succeeded, or zero. The recorded configuration shows it to
// all servers: it has that one as a Voter.
func (r *Raft) acceptedLearner(members []balsa.Member) balsa.NodeID {
	last := r.machine.configuration.Load()
	for _, m := range members {
		isVoter := func(s raft.Server) bool { return ID(s.ID) == m.ID && s.Suffrage == raft.Voter }
		if m.Promoting && last != nil && slices.ContainsFunc(raft.DecodeConfiguration(last.Data).Servers, isVoter) {
			return m.ID
		}
	}
	return 0
}

func find(s balsa.Status, id balsa.NodeID) (balsa.Member, bool) {
	for _, m := range s.Members {
		if m.ID == id {
			return m, true
		}
	}
	return balsa.Member{}, false
}

type configurationFuture struct {
	*future
	configuration raft.Configuration
}

func (f configurationFuture) Configuration() raft.Configuration { return f.configuration }

// GetConfiguration returns the latest configuration, which may be uncommitted, sorted by ID. As in hashicorp/raft 1.7,
// the future's Index is zero. A server from AddVoter is a Nonvoter until it has caught up, unless the call has
// succeeded without that and the fault tolerance does not depend on it.
func (r *Raft) GetConfiguration() raft.ConfigurationFuture {
	return configurationFuture{completed(nil), r.configurationOf(r.status().Members)}
}

// AddVoter adds a server, promotes it or updates its address. The server votes once it has caught up, and the future
// waits for that. If the server is down or too slow, it stays in the configuration, and is promoted later. The future
// then fails if the server is needed: for the quorum, or to tolerate one more failure, as a third or fifth voter is.
//
// A server counts as down after two times ElectionTimeout, and as too slow after 60 times, unless the quorum needs it.
// Call AddVoter again to wait for the promotion, or RemoveServer to cancel it.
//
// If the server rejects this one, for example because it has bootstrapped a cluster of its own, the error wraps
// balsa.ErrRejected, and the server is not added.
//
// A prevIndex other than zero must be the Index of the last change. timeout bounds the wait for earlier changes.
func (r *Raft) AddVoter(
	id raft.ServerID, address raft.ServerAddress, prevIndex uint64, timeout time.Duration,
) raft.IndexFuture {
	return r.addServer(raft.Server{ID: id, Address: address}, prevIndex, timeout)
}

// AddNonvoter adds a learner, or updates the address of a server. A voter stays a voter. See AddVoter.
func (r *Raft) AddNonvoter(
	id raft.ServerID, address raft.ServerAddress, prevIndex uint64, timeout time.Duration,
) raft.IndexFuture {
	return r.addServer(raft.Server{ID: id, Address: address, Suffrage: raft.Nonvoter}, prevIndex, timeout)
}

func (r *Raft) addServer(s raft.Server, prevIndex uint64, timeout time.Duration) *future {
	var l *leadership
	added := r.change(s.ID, prevIndex, timeout, func(ctx context.Context, current *leadership) error {
		l = current
		return l.add(ctx, memberOf(s))
	})
	return async(func() (uint64, error) {
		if err := added.Error(); err != nil || s.ID == r.conf.LocalID {
			return added.Index(), err
		}
		err := r.awaitServer(l, s)
		m, _ := find(l.node.Status(), ID(s.ID))
		if errors.Is(err, balsa.ErrRejected) && m.Learner && m.Incarnation == 0 {
			r.RemoveServer(s.ID, 0, 0).Error() // or GetConfiguration would list a copy that does not exist
		}
		if added.Index() != 0 {
			return added.Index(), err
		}
		if err == nil {
			r.recordAccepted(l, m.ID)
		} else {
			r.recordConfiguration(l)
		}
		return r.configurationIndex(), err
	})
}

// Timeouts of membership changes, in election timeouts.
const (
	connectTimeouts = 2  // for a new server to connect
	catchUpTimeouts = 60 // for it to catch up, unless the new configuration has no quorum without it
	changeTimeouts  = 10 // for the leader's own removal or demotion
)

// failureAgeMin is how long a connection must keep failing before a change fails. Dials are up to a second apart.
const failureAgeMin = 3 * time.Second

// awaitServer waits until a server that was added is connected and, if it is to be a voter, promoted. So the caller can
// stop the leader, or transfer leadership, right afterwards. It gives up without an error on a server that is optional.
func (r *Raft) awaitServer(l *leadership, s raft.Server) error {
	timeout, start := r.conf.ElectionTimeout, time.Now()
	optional := s.Suffrage != raft.Voter
	for rejected := error(nil); ; {
		status, c := l.node.Status(), connection(l.node, ID(s.ID))
		m, listed := find(status, ID(s.ID))
		if errors.Is(c.Err, balsa.ErrRejected) {
			rejected = fmt.Errorf("balsa: server %q at %s cannot join: %w", s.ID, s.Address, c.Err)
		} else if listed {
			rejected = nil
		}
		voters, promoted := countVoters(status.Members)
		if s.Suffrage == raft.Voter && m.Promoting {
			optional = toleratesAsMuch(voters, promoted)
		}
		silent := min(time.Since(start), time.Since(c.LastContact))
		down := silent > connectTimeouts*timeout && c.Err != nil
		failed := silent > max(connectTimeouts*timeout, failureAgeMin)
		slow := time.Since(start) > max(catchUpTimeouts*timeout, failureAgeMin)
		canceled := !listed || m.Learner && !m.Promoting
		switch {
		case rejected != nil:
			if failed || !listed { // a concurrent call may have removed it for that reason
				return rejected
			}
		case s.Suffrage != raft.Voter:
			if c.Connected || c.Err != nil || !listed || silent > connectTimeouts*timeout {
				return nil
			}
		case listed && !m.Learner:
			// The first barrier commits the joint configuration, the second the final one.
			if l.barrier() != nil {
				return r.translate(raft.ErrLeadershipLost)
			}
			l.barrier()
			return nil
		case optional && (down || failed || slow || canceled):
			return nil
		case canceled:
			return fmt.Errorf("balsa: server %q was removed or demoted before it had caught up: add it again", s.ID)
		case failed:
			return fmt.Errorf("balsa: server %q at %s does not respond, and is a Nonvoter until it has caught up: "+
				"start it, or remove it: %w", s.ID, s.Address, cmp.Or(c.Err, context.DeadlineExceeded))
		case slow && isQuorum(voters, promoted):
			return fmt.Errorf("balsa: server %q at %s is a Nonvoter until it has caught up: call AddVoter again to "+
				"keep waiting: %w", s.ID, s.Address, context.DeadlineExceeded)
		}
		if !sleep(l.ctx, pollInterval) {
			if !optional || rejected != nil {
				return r.translate(raft.ErrLeadershipLost)
			}
			return nil
		}
	}
}

// countVoters returns the number of voters now, and after the pending promotions.
func countVoters(members []balsa.Member) (now, promoted int) {
	for _, m := range members {
		if !m.Learner {
			now++
		}
		if !m.Learner || m.Promoting {
			promoted++
		}
	}
	return now, promoted
}

func isQuorum(voters, of int) bool { return voters > of/2 }

// toleratesAsMuch reports whether the present voters are a quorum of a larger configuration, and survive as many
// failures as it does. An application that counts on the larger one is then not misled.
func toleratesAsMuch(voters, larger int) bool {
	return isQuorum(voters, larger) && (voters-1)/2 == (larger-1)/2
}

// add adds or updates a member. It does not use AddMember, which would wait for the server to start.
func (l *leadership) add(ctx context.Context, m balsa.Member) error {
	if m.Name == "" || m.Address == "" {
		return fmt.Errorf("balsa: server %q at %q needs both an ID and an address", m.Name, m.Address)
	}
	for {
		status := l.node.Status()
		if old, ok := find(status, m.ID); ok && (!old.Learner || old.Promoting) {
			m.Learner = false
		}
		others := slices.DeleteFunc(status.Members, func(o balsa.Member) bool { return o.ID == m.ID })
		err := l.node.ChangeMembers(ctx, balsa.Change{
			Members: append(others, m), Base: status.MembersVersion, Apart: true, Begin: true,
		})
		rejected, ok := errors.AsType[*balsa.ChangeError](err)
		if stale := ok && rejected.Reason == balsa.ChangeStale; !stale && !errors.Is(err, balsa.ErrSuperseded) {
			return err
		}
		sleep(ctx, pollInterval)
	}
}

// DemoteVoter turns a voter into a learner. It does nothing if there is no such server. A leader that demotes itself
// shuts down if Config.ShutdownOnRemove is set.
func (r *Raft) DemoteVoter(id raft.ServerID, prevIndex uint64, timeout time.Duration) raft.IndexFuture {
	return r.leave(id, prevIndex, timeout, func(ctx context.Context, n *node) error {
		m, ok := find(n.Status(), ID(id))
		if !ok {
			return nil
		}
		return n.AddMember(ctx, balsa.Member{ID: m.ID, Name: m.Name, Address: m.Address, Learner: true})
	})
}

// RemoveServer removes a server, which keeps running and can be added again. A leader that removes itself shuts down
// if Config.ShutdownOnRemove is set.
func (r *Raft) RemoveServer(id raft.ServerID, prevIndex uint64, timeout time.Duration) raft.IndexFuture {
	return r.leave(id, prevIndex, timeout, func(ctx context.Context, n *node) error {
		return n.RemoveMember(ctx, ID(id))
	})
}

// leave runs a change that removes or demotes a voter.
func (r *Raft) leave(
	id raft.ServerID, prevIndex uint64, timeout time.Duration, do func(context.Context, *node) error,
) *future {
	return r.change(id, prevIndex, timeout, func(ctx context.Context, l *leadership) error {
		if id != r.conf.LocalID {
			return do(ctx, l.node)
		}
		// Later commands wait behind this job: a server that has left would not learn their results.
		return r.proposals.async(r.ctx, 0, func() (uint64, error) { return 0, r.leaveAsLeader(l, do) }).Error()
	})
}

func (r *Raft) leaveAsLeader(l *leadership, do func(context.Context, *node) error) error {
	l.flush()
	if l.ctx.Err() != nil {
		return raft.ErrNotLeader
	}
	// The change itself ends the leadership.
	ctx, cancel := context.WithTimeout(r.ctx, max(changeTimeouts*r.conf.ElectionTimeout, failureAgeMin))
	defer cancel()
	err := do(ctx, l.node)
	if err == nil && r.conf.ShutdownOnRemove {
		r.stop()
	}
	return err
}

// change runs a change of the server id. Changes run one at a time, in the order of the calls. If the server still
// waits for its promotion, the change is not recorded yet, and the future's index is zero.
func (r *Raft) change(
	id raft.ServerID, prevIndex uint64, timeout time.Duration, do func(context.Context, *leadership) error,
) *future {
	return r.changes.async(r.ctx, timeout, func() (uint64, error) {
		l, err := r.leadership(timeout)
		if err != nil {
			return 0, err
		}
		ctx := l.results
		if prevIndex != 0 {
			ctx = l.ctx // the next leader would not check prevIndex
			r.recordConfiguration(l)
			if latest := r.configurationIndex(); prevIndex != latest {
				return 0, fmt.Errorf("balsa: configuration changed since %d: retry with index %d", prevIndex, latest)
			}
		}
		if err := do(ctx, l); err != nil {
			return 0, r.translate(err)
		}
		if m, _ := find(l.node.Status(), ID(id)); m.Promoting {
			return 0, nil
		}
		r.recordConfiguration(l)
		return r.configurationIndex(), nil
	})
}

// recordConfigurations records the changes that no call waits for, such as a late promotion. It skips a configuration
// that has not lasted, or the FSM would see some new voters as nonvoters first.
func (r *Raft) recordConfigurations(l *leadership) {
	var previous []balsa.Member
	for sleep(l.ctx, r.conf.HeartbeatTimeout) {
		members := l.node.Status().Members
		if slices.Equal(members, previous) {
			r.recordConfiguration(l)
		}
		previous = members
	}
}

// recordConfiguration replicates a changed configuration as a command, because Balsa's own configuration entries do not
// reach a ConfigurationStore or BatchingFSM. If it fails, the next leader does it.
func (r *Raft) recordConfiguration(l *leadership) { r.recordAccepted(l, 0) }

// recordAccepted is recordConfiguration after AddVoter has succeeded for a server, which may still be a learner.
func (r *Raft) recordAccepted(l *leadership, id balsa.NodeID) {
	l.recording <- struct{}{}
	defer func() { <-l.recording }()
	status := l.node.Status()
	if m, _ := find(status, id); !m.Promoting {
		id = r.acceptedLearner(status.Members)
	}
	data := raft.EncodeConfiguration(r.configurationWith(status.Members, id))
	if last := r.machine.configuration.Load(); last == nil || !bytes.Equal(last.Data, data) {
		l.propose(&raft.Log{Type: raft.LogConfiguration, Data: data})
	}
}

func (r *Raft) configurationIndex() uint64 {
	if last := r.machine.configuration.Load(); last != nil {
		return last.Index
	}
	return 0
}
