package admit

import (
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// Leases, and users with their roles, stay in memory, unlike the keys. Every member must apply a command alike, so
// they are limited where a command is proposed. A member can therefore exceed a limit: it may have less memory than
// the others, or than at its previous start.

const (
	// A share is 1/freeShare of the memory that all else leaves free, but at least 1/guaranteedShare of the limit.
	freeShare, guaranteedShare = 3, 16
	// Calls may always hold 1/listShare of what the leases take. Otherwise too many leases could not be listed.
	listShare = 16
)

// share is the memory for one kind of replicated state.
type share struct {
	resource fair.Resource
	read     func() int64 // the bytes in use; may be nil
	limit    atomic.Int64
	// what and remedy are for errors.
	what, remedy string
}

func (s *share) used() int64 {
	if s.read == nil {
		return 0
	}
	return s.read()
}

func (b *Budget) shares() [2]*share { return [...]*share{&b.leases, &b.users} }

// updateShares sets the limits from the free memory, which is negative beyond the memory limit.
func (b *Budget) updateShares(free int64) {
	for _, s := range b.shares() {
		available := min(free+s.used(), b.Limit())
		s.limit.Store(max(available/freeShare, b.Limit()/guaranteedShare))
	}
}

// oversized returns a share that uses more than it could be given in an otherwise empty member, or nil.
func (b *Budget) oversized() *share {
	for _, s := range b.shares() {
		if used := s.used(); used > 0 && used > b.Limit()/freeShare {
			return s
		}
	}
	return nil
}

// AdmitUsers returns the client's error if users, roles and permissions may not grow by these bytes.
func (b *Budget) AdmitUsers(client *fair.Ledger, bytes int64) error {
	used, limit := b.users.used(), b.users.limit.Load()
	if used+bytes <= limit {
		return nil
	}
	b.CountRejection(RejectedWrite, fair.Users, client)
	return etcdapi.MemoryLimitError(": %s take %s, and this change would exceed the %s for them: %s, or raise --memory",
		b.users.what, budget.Text(used), budget.Text(limit), b.users.remedy)
}

// Shares describes the shares that are in use.
func (b *Budget) Shares() (all []diagnosis.Share) {
	for _, s := range b.shares() {
		reported := diagnosis.Share{Resource: s.resource.String(), Used: s.used(), Limit: s.limit.Load()}
		if reported.Used == 0 {
			continue
		}
		if s == &b.leases {
			reported.Count = reported.Used / LeaseBytes
			reported.Holder, reported.Held = b.Clients.LargestHolder(fair.Leases)
		}
		all = append(all, reported)
	}
	return all
}
