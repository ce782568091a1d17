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
	if m.Learner && !m.Promoting {
		s.Suffrage = raft.Nonvoter
	}
	return s
}

func (r *Raft) configurationOf(members []balsa.Member) (c raft.Configuration) {
	for _, m := range members {
		c.Servers = append(c.Servers, r.serverOf(m))
	}
	slices.SortFunc(c.Servers, func(a, b raft.Server) int { return cmp.Compare(a.ID, b.ID) })
	return c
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
// the future's Index is zero.
func (r *Raft) GetConfiguration() raft.ConfigurationFuture {
	return configurationFuture{completed(nil), r.configurationOf(r.status().Members)}
}

// AddVoter adds a server, promotes it or updates its address. The server need not be running: it counts towards the
// quorum only once it has caught up. The future waits for that for ten election timeouts, or two if the server does
// not respond, and then succeeds anyway.
//
// A prevIndex other than zero must be the Index of the last change. timeout bounds the wait for earlier changes.
func (r *Raft) AddVoter(
	id raft.ServerID, address raft.ServerAddress, prevIndex uint64, timeout time.Duration,
) raft.IndexFuture {
	added := r.change(prevIndex, timeout, func(l *leadership) error {
		return l.add(memberOf(raft.Server{ID: id, Address: address}))
	})
	return async(func() (uint64, error) {
		if err := added.Error(); err != nil {
			return 0, err
		}
		r.awaitPromotion(ID(id))
		return added.Index(), nil
	})
}

// These bound waits, in election timeouts.
const (
	connectTimeouts = 2  // for a new voter to connect
	changeTimeouts  = 10 // for it to catch up, or for the leader's own removal or demotion
)

// awaitPromotion lets the caller of AddVoter stop the leader, or transfer leadership, right afterwards.
func (r *Raft) awaitPromotion(id balsa.NodeID) {
	n, start := r.node.Load(), time.Now()
	for {
		if m, _ := find(n.Status(), id); !m.Promoting {
			break
		}
		limit := changeTimeouts * r.conf.ElectionTimeout
		if lastContact(n, id).Before(start) {
			limit = connectTimeouts * r.conf.ElectionTimeout
		}
		if time.Since(start) > limit || !sleep(r.ctx, pollInterval) {
			return
		}
	}
	// The first barrier commits the joint configuration, the second the final one.
	r.Barrier(0).Error()
	r.Barrier(0).Error()
}

// AddNonvoter adds a learner, or updates the address of a server. A voter stays a voter.
func (r *Raft) AddNonvoter(
	id raft.ServerID, address raft.ServerAddress, prevIndex uint64, timeout time.Duration,
) raft.IndexFuture {
	return r.change(prevIndex, timeout, func(l *leadership) error {
		return l.add(memberOf(raft.Server{ID: id, Address: address, Suffrage: raft.Nonvoter}))
	})
}

// add does not use AddMember, which would wait for the server to start.
func (l *leadership) add(m balsa.Member) error {
	if m.Name == "" || m.Address == "" {
		return fmt.Errorf("balsa: server %q at %q needs both an ID and an address", m.Name, m.Address)
	}
	for {
		status := l.node.Status()
		if old, ok := find(status, m.ID); ok && (!old.Learner || old.Promoting) {
			m.Learner = false
		}
		others := slices.DeleteFunc(status.Members, func(o balsa.Member) bool { return o.ID == m.ID })
		err := l.node.ChangeMembers(l.ctx, balsa.Change{
			Members: append(others, m), Base: status.MembersVersion, Apart: true, Begin: true,
		})
		rejected, ok := errors.AsType[*balsa.ChangeError](err)
		if stale := ok && rejected.Reason == balsa.ChangeStale; !stale && !errors.Is(err, balsa.ErrSuperseded) {
			return err
		}
		sleep(l.ctx, pollInterval)
	}
}

// DemoteVoter turns a voter into a learner. It does nothing if there is no such server.
func (r *Raft) DemoteVoter(id raft.ServerID, prevIndex uint64, timeout time.Duration) raft.IndexFuture {
	return r.change(prevIndex, timeout, func(l *leadership) error {
		m, ok := find(l.node.Status(), ID(id))
		if !ok {
			return nil
		}
		ctx, cancel := r.leaveContext(l, id)
		defer cancel()
		return l.node.AddMember(ctx, balsa.Member{ID: m.ID, Name: m.Name, Address: m.Address, Learner: true})
	})
}

// RemoveServer removes a server, which keeps running and can be added again. A leader that removes itself shuts down
// if Config.ShutdownOnRemove is set.
func (r *Raft) RemoveServer(id raft.ServerID, prevIndex uint64, timeout time.Duration) raft.IndexFuture {
	return r.change(prevIndex, timeout, func(l *leadership) error {
		ctx, cancel := r.leaveContext(l, id)
		defer cancel()
		err := l.node.RemoveMember(ctx, ID(id))
		if err == nil && id == r.conf.LocalID && r.conf.ShutdownOnRemove {
			r.stop()
		}
		return err
	})
}

// leaveContext outlasts the leadership if the change itself ends it.
func (r *Raft) leaveContext(l *leadership, id raft.ServerID) (context.Context, context.CancelFunc) {
	if id == r.conf.LocalID {
		return context.WithTimeout(r.ctx, changeTimeouts*r.conf.ElectionTimeout)
	}
	return context.WithCancel(l.ctx)
}

// change runs membership changes one at a time, in the order of the calls.
func (r *Raft) change(prevIndex uint64, timeout time.Duration, do func(*leadership) error) *future {
	select {
	case r.changing <- struct{}{}:
	case <-after(timeout):
		return completed(raft.ErrEnqueueTimeout)
	}
	return async(func() (uint64, error) {
		defer func() { <-r.changing }()
		l, err := r.leadership(timeout)
		if err != nil {
			return 0, err
		}
		if latest := r.configurationIndex(); prevIndex != 0 && prevIndex != latest {
			return 0, fmt.Errorf("balsa: configuration changed since %d: retry with index %d", prevIndex, latest)
		}
		if err := do(l); err != nil {
			return 0, r.translate(err)
		}
		r.recordConfiguration(l)
		return r.configurationIndex(), nil
	})
}

// recordConfiguration replicates a changed configuration as a command, because Balsa's own configuration entries do not
// reach a ConfigurationStore or BatchingFSM. If it fails, the next leader does it.
func (r *Raft) recordConfiguration(l *leadership) {
	data := raft.EncodeConfiguration(r.configurationOf(l.node.Status().Members))
	if last := r.machine.configuration.Load(); last == nil || !bytes.Equal(last.Data, data) {
		r.enqueue(l, raft.Log{Type: raft.LogConfiguration, Data: data}, 0).Error()
	}
}

func (r *Raft) configurationIndex() uint64 {
	if last := r.machine.configuration.Load(); last != nil {
		return last.Index
	}
	return 0
}
