package node

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// announcements is a subscriber's queue of groups that are due an EventNotStarted. It has each group at most once, so
// it needs no overflow, which would make a slow loop miss a group.
type announcements struct {
	groups []raft.GroupID
	queued map[raft.GroupID]bool
}

// announce queues an EventNotStarted for each group, for the subscribers to every source.
func (f *feed) announce(groups []raft.GroupID) {
	if len(groups) == 0 {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	isObsolete := func(group raft.GroupID) bool { return f.tracker.Find(uint64(idOf(group))) != group }
	f.announced = append(slices.DeleteFunc(f.announced, isObsolete), groups...)
	slices.Sort(f.announced)
	f.announced = slices.Compact(f.announced)
	for _, sub := range f.allSubscribers {
		sub.announce(groups)
	}
}

func (s *subscriber) announce(groups []raft.GroupID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := &s.announcements
	for _, group := range groups {
		if !a.queued[group] {
			a.groups, a.queued[group] = append(a.groups, group), true
			s.signal()
		}
	}
}

// takeAnnounced returns the next announced group, or zero.
func (s *subscriber) takeAnnounced() (group raft.GroupID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a := &s.announcements; len(a.groups) > 0 {
		group, a.groups = a.groups[0], a.groups[1:]
		delete(a.queued, group)
	}
	return group
}

// nextAnnouncement returns a subscriber's next EventNotStarted, if there is one. It skips the groups that have been
// started or removed since they were queued.
func (f *feed) nextAnnouncement(sub *subscriber) (_ Event, _ Status, ok bool) {
	for group := sub.takeAnnounced(); group != 0; group = sub.takeAnnounced() {
		if f.tracker.IsNotStarted(group) {
			// Without the ID, the usual test for leadership, Leader == ID, would succeed.
			status := Status{ID: f.self, Cluster: uint64(group)}
			return Event{Kind: EventNotStarted, At: time.Now(), Group: idOf(group)}, status, true
		}
	}
	return Event{}, Status{}, false
}
