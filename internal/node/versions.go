package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/base/errprefix"
	"github.com/balsa-raft/balsa/internal/host"
)

var ErrUnsupportedVersion = errors.New("balsa: not every member supports the command")

// versionCheck serializes the queries for the peers' command versions, and caches the last result.
type versionCheck struct {
	lock chan struct{} // a semaphore: one call queries the peers, and the others wait for its result

	// Guarded by lock.
	rejection error // the result of the last check; nil if all members supported the version
	version   int   // the version that was checked
	checkedAt time.Time
}

func newVersionCheck() *versionCheck { return &versionCheck{lock: make(chan struct{}, 1)} }

// rejectionAge is how long a rejection is cached. Callers retry immediately, and each retry would otherwise query all
// members.
const rejectionAge = 500 * time.Millisecond

// versionOf returns the version that members must support to apply a command.
func (m *machine[C, R]) versionOf(command C) int {
	if m.Versioned == nil {
		return 1
	}
	return m.Versioned.VersionOf(command)
}

func (m *machine[C, R]) commandVersion() uint32 {
	if m.Versioned == nil {
		return 1
	}
	return uint32(max(1, m.Versioned.CommandVersion()))
}

// mayPropose returns an error that wraps ErrNotCommitted unless commands of this version are allowed in the log. For
// the first such command it queries all members, and then activates the version with a log entry.
func (n *Node[C, R]) mayPropose(ctx context.Context, version int) error {
	switch {
	case version <= int(n.group.CommandVersion()):
		return nil
	case version > int(n.machine.commandVersion()):
		return errorf("%w: %w: it needs version %d, but this binary's CommandVersion is %d",
			host.ErrNotCommitted, ErrUnsupportedVersion, version, n.machine.commandVersion())
	}
	select {
	case n.versions.lock <- struct{}{}:
		defer func() { <-n.versions.lock }()
	case <-ctx.Done():
		return host.Outcome(host.ErrNotCommitted, ctx.Err())
	}
	// Another member may have activated the version, and the member list to query must be current.
	if _, err := n.Read(ctx, host.Linearizable); err != nil {
		return host.Outcome(host.ErrNotCommitted, err)
	}
	if version <= int(n.group.CommandVersion()) {
		return nil
	}
	if v := n.versions; v.rejection == nil || v.version != version || time.Since(v.checkedAt) >= rejectionAge {
		v.rejection, v.version, v.checkedAt = n.askVersions(ctx, version), version, time.Now()
	}
	if err := n.versions.rejection; err != nil {
		return err
	}
	return n.activateVersion(ctx, version)
}

// activateVersion records in the log that commands of a version may follow.
func (n *Node[C, R]) activateVersion(ctx context.Context, version int) error {
	for {
		p := &host.Proposal{}
		p.SetCommandVersion(uint32(version))
		_, err := n.propose(ctx, p)
		switch {
		case err == nil:
			n.config.Logger.Info("enabled a new command version; older binaries can no longer run in this cluster",
				"version", version)
			return nil
		case !errors.Is(err, host.ErrSkipped): // after ErrSkipped, retry: the entry is idempotent
			return host.Outcome(host.ErrNotCommitted, err)
		}
	}
}

// askVersions asks all other members whether they support a version. The error names those that do not.
func (n *Node[C, R]) askVersions(ctx context.Context, version int) error {
	members := n.Status().Members
	advice := make([]string, len(members))
	var queries sync.WaitGroup
	for i, m := range members {
		if m.ID != n.config.ID {
			queries.Go(func() { advice[i] = n.versionAdvice(ctx, m, version) })
		}
	}
	queries.Wait()
	if ctx.Err() == nil && !slices.Equal(members, n.Status().Members) {
		return n.askVersions(ctx, version) // a member that was not queried may have started and been promoted
	}
	advice = slices.DeleteFunc(advice, func(what string) bool { return what == "" })
	if len(advice) == 0 {
		return nil
	}
	return errorf("%w: %w: it needs version %d: %s",
		host.ErrNotCommitted, ErrUnsupportedVersion, version, strings.Join(advice, "; "))
}

// versionAdvice returns what the operator must do before member m supports a version, or "" if nothing. A member that
// has never reported a data directory has most likely never started, and is ignored unless it responds.
func (n *Node[C, R]) versionAdvice(ctx context.Context, m Member, version int) string {
	address := cmp.Or(n.runtime.Transport.ConnectedAt()[m.ID], m.Address)
	responder, supported, err := n.runtime.PeerAt(ctx, address).CommandVersion(n.number)
	switch {
	case err != nil:
	case responder == m.ID && int64(supported) < int64(version):
		return fmt.Sprintf("start member %x with the newer binary, it supports version %d", uint64(m.ID), supported)
	case responder == 0:
		err = errors.New("the host at its address has not started the group")
	case responder != m.ID:
		err = fmt.Errorf("member %x is at its address", uint64(responder))
	}
	if err != nil && m.Incarnation != 0 {
		return fmt.Sprintf("start member %x, which does not respond: %s", uint64(m.ID), errprefix.Trim(err))
	}
	return ""
}
