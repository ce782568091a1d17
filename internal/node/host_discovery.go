package node

import (
	"cmp"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/host/discovery"
	"github.com/balsa-raft/balsa/raft"
)

func (p *shared) tracker() *discovery.Tracker { return p.runtime.Host.Discovery() }

// discoverGroups announces the groups that list this host and are not started, until the host stops. A host that has
// lost its data directory no longer knows its groups. So it first has itself replaced, and sweeps: it asks every other
// host for the groups that list it.
func (h *Host) discoverGroups() {
	p := h.hosts.shared
	p.runtime.ReplaceSelf(func() error {
		h.sweeping.Store(true)
		return p.tracker().Sweep(h.discoveryRound())
	})
	for h.Err() == nil && p.runtime.Ctx.Err() == nil {
		groups, err := p.tracker().Step(h.discoveryRound())
		if err != nil {
			p.runtime.Members.Fail(err)
			return
		}
		p.feed.announce(groups)
		wakeup.Wait(p.runtime.Ctx, p.runtime.CheckInterval())
	}
}

func (h *Host) discoveryRound() discovery.Round {
	p := h.hosts.shared
	r := discovery.Round{
		Now: time.Since(h.opened), Timeout: p.config.ElectionTimeout, NextGroup: p.runtime.AskNextGroup,
		Record:      h.expect,
		IsConnected: func(id NodeID) bool { return p.runtime.Transport.ConnectedAt()[id] != "" },
	}
	for _, m := range p.runtime.Members.Configuration().Members {
		if m.ID != p.config.ID {
			r.Hosts = append(r.Hosts, m.ID)
		}
	}
	return r
}

// expect adds a discovered group to Groups, unless this host stores another group with the same ID.
func (h *Host) expect(number raft.GroupID) error {
	if stored := h.storedNumber(idOf(number)); stored != 0 && stored != number {
		return nil
	}
	if err := h.hosts.runtime.Host.Expect(number); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.numbers[idOf(number)] = cmp.Or(h.numbers[idOf(number)], number) // a concurrent StartGroup takes precedence
	return nil
}

// knownNumber returns the number of a group that this host stores or has announced, or zero.
func (h *Host) knownNumber(id GroupID) raft.GroupID {
	return cmp.Or(h.storedNumber(id), h.hosts.tracker().Find(uint64(id)))
}

// notStarted returns HostStatus.NotStarted.
func (h *Host) notStarted() (ids []GroupID) {
	for _, number := range h.hosts.tracker().NotStarted() {
		ids = append(ids, idOf(number))
	}
	return ids
}
