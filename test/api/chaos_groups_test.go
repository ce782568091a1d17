package api_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
)

// chaosGroup is a group and its desired membership.
type chaosGroup struct {
	chaos   *chaos
	id      balsa.GroupID
	first   balsa.GroupConfig
	referee checker

	operator sync.Mutex     // guards the fields below
	members  []balsa.Member // empty once the group is deleted
	leaving  balsa.NodeID   // a former member, until its removal is confirmed
	moved    bool

	mu    sync.Mutex
	trail []string
}

func newChaosGroup(c *chaos, id balsa.GroupID, r *rand.Rand) *chaosGroup {
	g := &chaosGroup{chaos: c, id: id, first: balsa.GroupConfig{ID: id}}
	for _, i := range r.Perm(chaosHosts)[:3] {
		g.first.Members = append(g.first.Members, balsa.Member{ID: balsa.NodeID(i + 1)})
	}
	g.members = slices.Clone(g.first.Members)
	return g
}

// operate performs one random operation on one group.
func (c *chaos) operate(r *rand.Rand) {
	time.Sleep(time.Duration(1+r.IntN(300)) * time.Millisecond)
	g := c.pick(r)
	if !g.operator.TryLock() {
		return
	}
	defer g.operator.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), 2*chaosTimeout)
	defer cancel()
	if g.reconcile(); g.finishMove(ctx) != nil || len(g.members) == 0 {
		return
	}
	i := r.IntN(len(g.members))
	s := g.replicaOn(g.members[i].ID)
	if s == nil {
		return
	}
	switch n := r.IntN(8); {
	case n == 0:
		s.note("machine fails")
		s.machine.fails.Store(true)
	case n == 1:
		s.note("closed")
		s.leave(s.Close)
	case n == 2:
		s.note("aborted")
		s.leave(s.Abort)
	case g.serves(ctx) != nil: // the cases below delete a replica, which must not be the last
	case n == 3:
		s.note("removed as a member")
		s.remove()
	case n == 4 && int(g.id) > len(c.groups)/2:
		s.note("group ends")
		g.members = nil
	default:
		to := c.hosts[1+r.IntN(chaosHosts)].proc.Load()
		if to == nil || g.isMember(to.id) || g.replicaIn(to) != nil || to.stopping.Load() {
			return
		}
		s.note("moves away")
		g.leaving, g.members[i].ID, g.moved = s.life.id, to.id, true
		g.reconcile()
		g.finishMove(ctx)
	}
	if r.IntN(2) == 0 {
		g.reconcile()
	}
}

// finishMove changes the membership to the desired one.
func (g *chaosGroup) finishMove(ctx context.Context) error {
	if g.leaving == 0 {
		return nil
	}
	for _, m := range g.members {
		if s := g.replicaOn(m.ID); s != nil && s.Status().Leader != 0 {
			if err := s.ChangeMembers(ctx, balsa.Change{Members: g.members}); err != nil || s.life.dead.Load() {
				return fmt.Errorf("host %d changes the members: %v", m.ID, err)
			}
			s.note("has changed the members")
			g.leaving = 0
			return nil
		}
	}
	return errors.New("no member knows a leader")
}

func (g *chaosGroup) isMember(id balsa.NodeID) bool {
	return slices.ContainsFunc(g.members, func(m balsa.Member) bool { return m.ID == id })
}

// reconcile joins the group on the hosts of its members, and removes it from the others.
func (g *chaosGroup) reconcile() {
	for i := range g.chaos.hosts {
		l := g.chaos.hosts[i].proc.Load()
		if l == nil {
			continue
		}
		s, member := g.replicaIn(l), g.isMember(l.id)
		if s != nil && s.Err() != nil {
			switch err := s.Err(); {
			case errors.Is(err, balsa.ErrRemoved) && !member:
				s.note("removed after it has stopped")
				s.remove()
				continue
			case !errors.Is(err, errInjected) && !errors.Is(err, balsa.ErrClosed):
				g.checkIn(l, err)
			}
		}
		switch {
		case !member && l.id != g.leaving:
			if s != nil {
				s.note("removed")
				s.remove()
			}
		case s != nil && s.Err() == nil, s == nil && !member:
		default:
			if s != nil {
				s.leave(s.Close)
			}
			if g.moved {
				g.join(l, balsa.GroupConfig{ID: g.id, Join: g.first.Cluster()})
			} else {
				g.join(l, g.first)
			}
		}
	}
}

func (g *chaosGroup) join(l *chaosProcess, config balsa.GroupConfig) {
	s := &chaosReplica{group: g, life: l}
	s.machine.replica = s
	var err error
	if s.Node, err = balsa.StartGroup(context.Background(), l.Host, config, &s.machine); err != nil {
		g.checkIn(l, err)
		return
	}
	s.note("joins")
	l.replicas.Store(g.id, s)
}

func (s *chaosReplica) leave(how func() error) { s.group.checkIn(s.life, how()) }

func (s *chaosReplica) remove() {
	if err := s.life.Remove(s.group.id); !errors.Is(err, balsa.ErrNoGroup) {
		s.group.checkIn(s.life, err)
	}
	s.life.replicas.Delete(s.group.id)
}

func (g *chaosGroup) replicaIn(l *chaosProcess) *chaosReplica {
	if l != nil {
		if s, ok := l.replicas.Load(g.id); ok {
			return s.(*chaosReplica)
		}
	}
	return nil
}

func (g *chaosGroup) replicaOn(id balsa.NodeID) *chaosReplica {
	return g.replicaIn(g.chaos.hosts[id].proc.Load())
}

func (g *chaosGroup) anyReplica(r *rand.Rand) *chaosReplica {
	for _, i := range r.Perm(chaosHosts) {
		if s := g.replicaOn(balsa.NodeID(i + 1)); s != nil {
			return s
		}
	}
	return nil
}

// serves returns nil if the group accepts a write, and all members can read it.
func (g *chaosGroup) serves(ctx context.Context) error {
	for i, m := range g.members {
		s := g.replicaOn(m.ID)
		if s == nil {
			return fmt.Errorf("it does not run on host %d", m.ID)
		}
		if i == 0 {
			if err := s.write(ctx, 0); err != nil {
				return fmt.Errorf("host %d writes: %w", m.ID, err)
			}
		}
		if err := s.read(ctx); err != nil {
			return fmt.Errorf("host %d reads: %w", m.ID, err)
		}
	}
	return nil
}

// mustServe fails the test unless the group serves soon.
func (g *chaosGroup) mustServe() {
	var err error
	for end := time.Now().Add(chaosWaitMax); time.Now().Before(end); time.Sleep(chaosTimeout / 2) {
		g.reconcile()
		ctx, cancel := context.WithTimeout(context.Background(), 5*chaosTimeout)
		if err = g.finishMove(ctx); err == nil {
			err = g.serves(ctx)
		}
		if cancel(); err == nil {
			return
		}
	}
	for id := range balsa.NodeID(chaosHosts) {
		if s := g.replicaOn(id + 1); s != nil {
			err = fmt.Errorf("%w\n%+v", err, s.Status())
		}
	}
	g.check(fmt.Errorf("it does not serve: %w", err))
}

// note adds a line to the history that is printed if the group fails.
func (s *chaosReplica) note(what string) {
	g := s.group
	g.chaos.count(what)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.trail = append(g.trail, fmt.Sprintf("%v: host %d: %s", time.Since(g.chaos.startedAt), s.life.id, what))
}

// checkIn is check for the calls of a process, whose errors are expected while it stops.
func (g *chaosGroup) checkIn(l *chaosProcess, err error) {
	if err != nil && !l.stopping.Load() {
		g.check(fmt.Errorf("host %d: %w", l.id, err))
	}
}

func (g *chaosGroup) check(err error) {
	if err != nil {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.chaos.check(fmt.Errorf("group %d: %w\n%s", g.id, err, strings.Join(g.trail[max(0, len(g.trail)-25):], "\n")))
	}
}
