package node

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/node/process"
	"github.com/balsa-raft/balsa/raft"
)

type Host struct {
	accessor
	// hosts is this host's member of the group of all hosts, whose configuration has their addresses. So a host can
	// move or be added without a change in any other group.
	hosts *Node[nothing, nothing]

	opened   time.Time
	sweeping atomic.Bool // it is replaced, and has started to ask the other hosts for its groups

	mu     sync.Mutex
	closed bool
	joined map[raft.GroupID]*replica // by the group's number
	// numbers maps the ID of each group that is joined, or has data in the directory, to its group number.
	numbers map[GroupID]raft.GroupID
	claimed map[GroupID]bool // IDs reserved by a StartGroup or Restore in progress: see claim
}

func OpenHost(ctx context.Context, config Config) (*Host, error) {
	config.manyGroups = true
	hosts, err := startProcess(ctx, config, process.HostsGroup, NewStateMachine(nothing{}))
	if err != nil {
		return nil, err
	}
	h := &Host{
		hosts: hosts, joined: map[raft.GroupID]*replica{}, numbers: map[GroupID]raft.GroupID{},
		claimed: map[GroupID]bool{}, opened: time.Now(),
	}
	for _, number := range hosts.runtime.Host.Stored() {
		if number != process.HostsGroup {
			h.numbers[idOf(number)] = number
		}
	}
	h.accessor = h.access
	stray := h.handleStray
	hosts.stray.Store(&stray)
	hosts.feed.self, hosts.feed.tracker = config.ID, hosts.tracker()
	hosts.runtime.Go(h.discoverGroups)
	if err := h.awaitReplaced(ctx); err != nil {
		return nil, errors.Join(err, h.Abort())
	}
	return h, nil
}

type HostStatus struct {
	ID           NodeID
	Cluster      uint64
	Hosts        []Member
	HostsVersion uint64
	HostsPending string
	Groups       int
	Leads        int
	Pending      int
	LogBytes     int64
	LogWritten   uint64
	Unsafe       string
	Refused      uint64
	Waiting      error
	NotStarted   []GroupID
}

func (h *Host) Status() HostStatus {
	status := h.hosts.Status()
	s := HostStatus{
		ID: status.ID, Cluster: status.Cluster, Hosts: status.Members, HostsVersion: status.MembersVersion,
		HostsPending: status.MembersPending, LogBytes: status.LogBytes, LogWritten: status.LogWritten,
		Unsafe: status.Unsafe, Refused: status.Refused, Waiting: status.Waiting, NotStarted: h.notStarted(),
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

func (h *Host) ChangeHosts(ctx context.Context, c Change) error { return h.hosts.ChangeMembers(ctx, c) }

func (h *Host) Connections() []Connection { return h.hosts.Connections() }

func (h *Host) Events(ctx context.Context) iter.Seq2[Event, Status] {
	return h.hosts.feed.events(ctx, nil)
}

func (h *Host) Done() <-chan struct{} { return h.hosts.Done() }

func (h *Host) Err() error { return h.hosts.Err() }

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

func (h *Host) Abort() error {
	h.mu.Lock()
	h.closed = true
	h.mu.Unlock()
	err := h.hosts.Abort()
	for _, r := range h.replicas() {
		r.shutdown.do(func() {})
		r.markClosed()
	}
	return err
}
