package balsa

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/balsa-raft/balsa/raft"
)

// Host is a process that takes part in many groups. Each group has members, a state machine and sessions of its own:
// see Join. All groups of a host share one data folder with one log, one address, one connection to each other host,
// and the limits of the host's Config. A Host is safe for concurrent use.
type Host struct {
	// hosts is this host's place among all hosts. They are a group, too: its members are the hosts with their
	// addresses. So a host can move, or another one can come, without a change in any other group.
	hosts *Node[nothing, nothing]

	mu     sync.Mutex
	closed bool
	joined map[raft.GroupID]*replica // by the group's number
	// numbers are those of the groups that are joined, or of which the data folder has something.
	numbers map[GroupID]raft.GroupID
	claimed map[GroupID]bool // by a call of Join or Restore: see claim
}

// hostsGroup is the number of the group of all hosts. No other group can have it: see GroupConfig.Cluster.
const hostsGroup raft.GroupID = 1<<64 - 1

// OpenHost starts this process as one of several hosts. config is the same as for Open, with the hosts as its members:
// config.ID is this host's, and config.Members are the hosts that there are at first. Further ones come with
// Host.ChangeHosts, and start with config.Join.
//
//	host, err := balsa.OpenHost(ctx, balsa.Config{Dir: "data", ID: 1, Members: hosts})
//	...
//	node, err := balsa.Join(ctx, host, balsa.GroupConfig{ID: 42, Members: hosts}, machine)
//
// What config says is true for all groups: of time, TLS and leases, of who measures, and of snapshots. The groups share
// PendingBytesMax: each can have as much as it leaves for the others. The log has a line for what happens to a single
// group only if the group fails, or if the Logger takes debug messages.
//
// OpenHost returns as soon as the host is running, which may be before any other host is. The host runs until Close,
// also if ctx ends. OpenHost rejects a data directory of Open or of the server, and changes nothing in it.
func OpenHost(ctx context.Context, config Config) (*Host, error) {
	config.manyGroups = true
	hosts, err := open(ctx, config, hostsGroup, nothing{})
	if err != nil {
		return nil, err
	}
	h := &Host{
		hosts: hosts, joined: map[raft.GroupID]*replica{}, numbers: map[GroupID]raft.GroupID{},
		claimed: map[GroupID]bool{},
	}
	for _, number := range hosts.host.Stored() {
		if number != hostsGroup {
			h.numbers[idOf(number)] = number
		}
	}
	stray := h.stray
	hosts.stray.Store(&stray)
	return h, nil
}

// HostStatus is one host's own view at one moment.
type HostStatus struct {
	ID      NodeID
	Cluster uint64 // for Config.Join
	// Hosts are all hosts, as this one knows them.
	Hosts []Member
	// HostsVersion names this list, for Change.Base. HostsPending says what a change of it waits for; empty: there is
	// none.
	HostsVersion uint64
	HostsPending string

	Groups     int    // that have a Node here
	Leads      int    // of these, groups that are led from here
	Pending    int    // proposals of all groups that wait here for their outcome
	LogBytes   int64  // what the log of all groups occupies on disk
	LogWritten uint64 // bytes that were written to it since the start

	Unsafe  string // as in Status
	Refused uint64
}

// Status returns the host's view of all hosts, and what its groups do together. Node.Status is about one group.
func (h *Host) Status() HostStatus {
	of := h.hosts.Status()
	s := HostStatus{
		ID: of.ID, Cluster: of.Cluster, Hosts: of.Members, HostsVersion: of.MembersVersion,
		HostsPending: of.MembersPending, LogBytes: of.LogBytes, LogWritten: of.LogWritten,
		Unsafe: of.Unsafe, Refused: of.Refused,
	}
	for _, r := range h.replicas() {
		group := r.group.Status()
		s.Groups++
		s.Pending += group.Pending
		if group.Role == raft.Leader {
			s.Leads++
		}
	}
	return s
}

// ChangeHosts makes the hosts what c wants, as Node.ChangeMembers does with the members of a group: it adds hosts,
// gives them other addresses, and removes those that are not in the list. Add a host here before a group gets it as a
// member. Take it out of all groups before you remove it here: the others forget where it is.
//
// The voters among the hosts agree on this list, and on nothing else. Of many hosts, let a few vote, and make the
// others learners: that says nothing about what they are in other groups.
func (h *Host) ChangeHosts(ctx context.Context, c Change) error { return h.hosts.ChangeMembers(ctx, c) }

// Connections returns this host's connections to all others, by ascending ID. All groups share them.
func (h *Host) Connections() []Connection { return h.hosts.Connections() }

// Events tells what happens to all groups that have a Node here, as Node.Events does for one: Event.Group says which
// one it is. It begins with an EventNow for each of them, and each that is joined later begins with one, too. It ends
// with ctx.
func (h *Host) Events(ctx context.Context) iter.Seq2[Event, Status] {
	return h.hosts.feed.events(ctx, nil)
}

// Done returns a channel that is closed when the host has stopped after a failure, or when Close begins. If only one
// group fails, its Node is done, and the host goes on.
func (h *Host) Done() <-chan struct{} { return h.hosts.Done() }

// Err says why the host stopped, as Node.Err does. It is nil while the host runs.
func (h *Host) Err() error { return h.hosts.Err() }

// Close closes the Nodes of all groups, and then the host. What was acknowledged is durable. A second Close waits for
// the first, and returns the same.
func (h *Host) Close() error {
	h.mu.Lock()
	h.closed = true
	h.mu.Unlock()
	var leaving sync.WaitGroup
	for _, r := range h.replicas() {
		leaving.Go(r.retire)
	}
	leaving.Wait()
	return h.hosts.Close()
}

// replicas returns this host's part in all groups that have a Node here.
func (h *Host) replicas() []*replica {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := make([]*replica, 0, len(h.joined))
	for _, r := range h.joined {
		all = append(all, r)
	}
	slices.SortFunc(all, func(a, b *replica) int { return cmp.Compare(a.number, b.number) })
	return all
}

// nothing is the state machine of the group of all hosts, and its commands: what the hosts agree on is who they are.
type nothing struct{}

func (nothing) Apply(batch iter.Seq[Entry[nothing, nothing]]) error {
	for range batch {
		return errors.New("nobody gives commands to the group of all hosts")
	}
	return nil
}

func (nothing) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}

func (nothing) Restore(io.Reader) error { return nil }

// Groups returns the IDs of the groups that this host has joined or restored, and has not removed. After a restart a
// program joins them again, and needs no more than the ID for that:
//
//	for _, id := range host.Groups() {
//		node, err := balsa.Join(ctx, host, balsa.GroupConfig{ID: id}, newMachine(id))
//		...
//	}
func (h *Host) Groups() []GroupID {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Sorted(maps.Keys(h.numbers))
}

// ErrNoGroup is wrapped by the error of Host.Remove if the host has nothing of such a group.
var ErrNoGroup = errors.New("balsa: this host has no such group")

// Remove deletes what this host has of a group: its log and its snapshots. Before that it closes the group's Node, if
// there is one. What the state machine keeps itself is the program's to delete.
//
// Take this host out of the group's members first (Node.ChangeMembers), unless the whole group is to end. Otherwise the
// group has one copy less of everything.
//
// The group can come back: Join makes this host a member again, with an empty state machine, as it does with any other
// host. The member is sent all that it lacks. But if the group was removed from all its hosts, or from so many that
// nobody can be sure to have the newest state, it is gone, and its ID with it: Join fails, or finds no leader.
//
// A small file stays for each removed group, with the term and the vote of its member.
func (h *Host) Remove(id GroupID) error {
	h.mu.Lock()
	number, known := h.numbers[id]
	r := h.joined[number]
	h.mu.Unlock()
	if !known {
		return fmt.Errorf("%w: group %d", ErrNoGroup, id)
	}
	if r != nil {
		r.retire()
		if err := h.leave(r); err != nil {
			return err
		}
	}
	return h.delete(number)
}

// delete deletes the data of a group that is not joined.
func (h *Host) delete(number raft.GroupID) error {
	if err := h.hosts.host.Remove(number); err != nil {
		return err
	}
	h.hosts.versionsKnown.Delete(number)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.numbers[idOf(number)] == number { // else a Join has corrected it meanwhile
		delete(h.numbers, idOf(number))
	}
	return nil
}

// has reports whether this host has anything of a group.
func (h *Host) has(number raft.GroupID) bool { return h.stored(idOf(number)) == number }

// enter makes the replica one of this host's.
func (h *Host) enter(r *replica) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return ErrClosed
	}
	h.joined[r.number], h.numbers[idOf(r.number)] = r, r.number
	return nil
}

// leave stops the replica of a closed Node. Its data stay.
func (h *Host) leave(r *replica) error {
	r.stopListening()
	leaving := r.group.Leave()
	<-leaving.Done()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.joined[r.number] == r { // it may have been joined again, by another Node
		delete(h.joined, r.number)
	}
	if err := leaving.Err(); !errors.Is(err, ErrClosed) {
		return err
	}
	return nil // the host was closed meanwhile
}

// stray takes in that another host speaks of a group that is not joined here. If this host has a group of the same ID
// that began with other members, the two would wait for each other in vain. A group that has nothing yet is stopped, so
// that its program hears of the mistake.
func (h *Host) stray(from NodeID, of raft.GroupID) {
	h.mu.Lock()
	number := h.numbers[idOf(of)]
	r := h.joined[number]
	h.mu.Unlock()
	if r == nil || number == of || r.astray.Swap(true) {
		return
	}
	err := fmt.Errorf("host %x has a group %d that started with other members, as cluster %x: GroupConfig.Members "+
		"are the initial members, even if others were added since", uint64(from), idOf(of), of)
	if r.group.Status().LastIndex > 0 {
		h.hosts.config.Logger.Warn("two groups have the same ID", "group", idOf(of), "error", err)
		return
	}
	r.group.Fail(err)
}

// Abort is Close without any handing over, as Node.Abort is, for all groups at once.
func (h *Host) Abort() error {
	h.mu.Lock()
	h.closed = true
	h.mu.Unlock()
	err := h.hosts.Abort()
	for _, r := range h.replicas() {
		r.leave.do(func() {})
		r.end(ErrClosed)
	}
	return err
}
