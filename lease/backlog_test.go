package lease

import "github.com/balsa-raft/balsa/internal/server/renewal"

var _ committedStore = renewal.Committed{}
