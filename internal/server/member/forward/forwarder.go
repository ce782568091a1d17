package forward

import (
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/member/access"
	"github.com/balsa-raft/balsa/internal/server/member/leases"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/server/member/writes"
)

// Forwarder creates the clients that call a proxy. It is safe for concurrent use.
type Forwarder struct {
	*part.Base
	Routing   *Router
	Budget    *admit.Budget
	Responses *admit.Reserver
	Reads     *reads.Barrier
	Access    *access.Checker
	Writes    *writes.Proposer
	Leases    *leases.Manager
}
