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

// Host is a multi-Raft process: a member of many groups, each with its own members, state machine and sessions (see
// Join). The groups share one data directory and WAL, one address, one connection to each other host, and the limits of
// the host's Config. A Host is safe for concurrent use.
type Host struct {
	// hosts is this host's member of the group of all hosts, whose configuration has their addresses. So a host can
	// move or be added without a change in any other group.
	hosts *Node[nothing, nothing]

	mu     sync.Mutex
	closed bool
	joined map[raft.GroupID]*replica // by the group's number
	// numbers maps the ID of each group that is joined, or has data in the directory, to its group number.
	numbers map[GroupID]raft.GroupID
	claimed map[GroupID]bool // IDs reserved by a Join or Restore in progress: see claim
}

// hostsGroup is the number of the group of all hosts. No other group can have it: see GroupConfig.Cluster.
const hostsGroup raft.GroupID = 1<<64 - 1

// OpenHost starts a multi-Raft host. config is the same as for Open, with hosts as the members: config.ID is this
// host's ID, and config.Members are the initial hosts. Further hosts are added with Host.ChangeHosts, and start without
// config.Members.
//
//	host, err := balsa.OpenHost(ctx, balsa.Config{Dir: "data", ID: 1, Members: hosts})
//	...
//	node, err := balsa.Join(ctx, host, balsa.GroupConfig{ID: 42, Members: hosts}, machine)
//
// The settings for timeouts, TLS, leases, instrumentation and snapshots apply to all groups. The groups share
// PendingBytesMax: each can use as much as it leaves free for the others. Events of a single group are logged at debug
// level, except for failures.
//
// OpenHost returns as soon as the host is running, which may be before any other host is. The host runs until Close,
// regardless of ctx. OpenHost rejects a data directory of Open or of the server, and changes nothing in it.
//
// If the host replaces a lost data directory (Config.AutoReplace, Replace), OpenHost waits for that, so that
// Host.Groups lists the groups to join again.
func OpenHost(ctx context.Context, config Config) (*Host, error) {
	config.manyGroups = true
	hosts, err := openOrReplace(ctx, config, hostsGroup, nothing{})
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
	stray := h.handleStray
	hosts.stray.Store(&stray)
	hosts.running.Go(func() { hosts.replaceSelf(h.discoverGroups) })
	if err := h.awaitReplaced(ctx); err != nil {
		return nil, errors.Join(err, h.Abort())
	}
	return h, nil
}

// HostStatus is a host's local view at one moment.
type HostStatus struct {
	ID      NodeID
	Cluster uint64 // for Config.Join
	// Hosts is this host's view of the host list.
	Hosts []Member
	// HostsVersion identifies this list, for Change.Base. HostsPending describes what a change of it waits for, and is
	// empty if none is in progress.
	HostsVersion uint64
	HostsPending string

	Groups     int    // groups that have a Node here
	Leads      int    // groups that this host leads
	Pending    int    // proposals of all groups that wait here for their outcome
	LogBytes   int64  // the size of the shared WAL on disk
	LogWritten uint64 // bytes written to it since the start

	Unsafe  string // as in Status
	Refused uint64
}

// Status returns the host list, and totals over this host's groups. Node.Status describes one group.
func (h *Host) Status() HostStatus {
	status := h.hosts.Status()
	s := HostStatus{
		ID: status.ID, Cluster: status.Cluster, Hosts: status.Members, HostsVersion: status.MembersVersion,
		HostsPending: status.MembersPending, LogBytes: status.LogBytes, LogWritten: status.LogWritten,
		Unsafe: status.Unsafe, Refused: status.Refused,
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

// ChangeHosts changes the host list as Node.ChangeMembers changes a group's members: it adds hosts, changes their
// addresses, and removes those that are not in c. Add a host here before you add it to a group. Remove it from all
// groups before you remove it here, because the others then forget its address.
//
// The voters among the hosts vote only on this list. With many hosts, keep a few voters and make the rest learners:
// that does not affect their roles in other groups.
func (h *Host) ChangeHosts(ctx context.Context, c Change) error { return h.hosts.ChangeMembers(ctx, c) }

// Connections returns the connections to all other hosts, by ascending ID. All groups share them.
func (h *Host) Connections() []Connection { return h.hosts.Connections() }

// Events is Node.Events for all groups that have a Node here; Event.Group identifies the group. Each group's events
// start with an EventNow, also for a group that is joined later. The loop ends with ctx.
func (h *Host) Events(ctx context.Context) iter.Seq2[Event, Status] {
	return h.hosts.feed.events(ctx, nil)
}

// Done returns a channel that is closed when the host stops after a failure, or when Close starts. The failure of a
// single group stops only that group's Node.
func (h *Host) Done() <-chan struct{} { return h.hosts.Done() }

// Err returns why the host stopped, as Node.Err does. It is nil while the host runs.
func (h *Host) Err() error { return h.hosts.Err() }

// Close closes the Nodes of all groups, and then the host. Acknowledged commands are durable. A second Close waits for
// the first, and returns the same error.
func (h *Host) Close() error {
	h.mu.Lock()
	h.closed = true
	h.mu.Unlock()
	var leaving sync.WaitGroup
	for _, r := range h.replicas() {
		leaving.Go(r.drain)
	}
	leaving.Wait()
	return h.hosts.Close()
}

// replicas returns the replicas of all groups that have a Node here.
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

// nothing is the state machine and the command type of the group of all hosts, which replicates only its configuration.
type nothing struct{}

func (nothing) Apply(batch iter.Seq[Entry[nothing, nothing]]) error {
	for range batch {
		return errors.New("the group of all hosts accepts no commands")
	}
	return nil
}

func (nothing) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}

func (nothing) Restore(io.Reader) error { return nil }

// Groups returns the IDs of the groups that this host has joined or restored, and not removed. After a restart the
// application rejoins them by ID alone:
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

// ErrNoGroup is wrapped by the error of Host.Remove if the host has no such group.
var ErrNoGroup = errors.New("balsa: this host has no such group")

// Remove closes the group's Node, if there is one, and deletes the group's log and snapshots from this host. The
// application deletes the state machine's own files.
//
// Remove this host from the group's members first (Node.ChangeMembers), unless the whole group is being deleted.
// Otherwise the group loses a replica.
//
// Join can make this host a member again, with an empty state machine, and the leader then sends it the state. But if
// the group was removed from all its hosts, or from so many that none is certain to have the newest state, the group
// and its ID are lost: Join fails, or finds no leader.
//
// A small tombstone file remains for each removed group, with its member's term and vote.
func (h *Host) Remove(id GroupID) error {
	h.mu.Lock()
	number, known := h.numbers[id]
	r := h.joined[number]
	h.mu.Unlock()
	if !known {
		return errorf("%w: group %d", ErrNoGroup, id)
	}
	if r != nil {
		r.drain()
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
	h.hosts.supportedVersions.Delete(number)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.numbers[idOf(number)] == number { // otherwise a concurrent Join has corrected the number
		delete(h.numbers, idOf(number))
	}
	return nil
}

// has reports whether this host stores the group.
func (h *Host) isStored(number raft.GroupID) bool { return h.storedNumber(idOf(number)) == number }

// register registers the replica with this host.
func (h *Host) register(r *replica) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return ErrClosed
	}
	h.joined[r.number], h.numbers[idOf(r.number)] = r, r.number
	return nil
}

// leave stops the replica of a closed Node, and keeps its data.
func (h *Host) leave(r *replica) error {
	(*r.stopListening)()
	h.hosts.stopArchive(r)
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

// handleStray handles a message for a group that is not joined here. If this host has a group with the same ID and
// different initial members, the two would wait for each other forever. The local group is stopped if it has no
// entries, so that the application sees the mistake.
func (h *Host) handleStray(from NodeID, target raft.GroupID) {
	h.mu.Lock()
	number := h.numbers[idOf(target)]
	r := h.joined[number]
	h.mu.Unlock()
	if r == nil || number == target || r.strayHandled.Swap(true) {
		return
	}
	err := fmt.Errorf("host %x has a group %d that started with other members, as cluster %x: GroupConfig.Members "+
		"are the initial members, even if others were added since", uint64(from), idOf(target), target)
	if r.group.Status().LastIndex > 0 {
		h.hosts.config.Logger.Warn("two groups have the same ID", "group", idOf(target), "error", err)
		return
	}
	r.group.Fail(err)
}

// Abort is Close without leadership transfers: Node.Abort for all groups at once.
func (h *Host) Abort() error {
	h.mu.Lock()
	h.closed = true
	h.mu.Unlock()
	err := h.hosts.Abort()
	for _, r := range h.replicas() {
		r.shutdown.do(func() {})
		r.markStopped(ErrClosed)
	}
	return err
}
