package lease

import "github.com/balsa-raft/balsa/internal/renewal"

var _ committedStore = renewal.Committed{}
