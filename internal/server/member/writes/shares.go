package writes

import (
	"context"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// checkShares rejects a command that adds a lease, a user, a role or a permission beyond the memory for them.
func (s *Proposer) checkShares(ctx context.Context, c *kv.Command, size int) error {
	if c.LeaseGrant != nil {
		return s.Budget.AdmitLease(s.Budget.Clients.Of(ctx), c.LeaseGrant.ID)
	}
	if c.Auth == nil {
		return nil
	}
	switch c.Auth.Op {
	case auth.UserAdd, auth.UserGrantRole, auth.RoleAdd, auth.RoleGrantPermission:
		return s.Budget.AdmitUsers(budget.Of(ctx).Client(), int64(size))
	}
	return nil
}
