package lease

import "github.com/balsa-raft/balsa/internal/server/member/leases/renewal"

var _ committedStore = renewal.Committed{}
