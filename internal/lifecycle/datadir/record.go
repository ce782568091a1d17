package datadir

import "github.com/balsa-raft/balsa/internal/protocol/lineage"

// Record returns what a directory's files other than the log say about its history.
func (s State) Record() lineage.Record {
	r := lineage.Record{Cluster: s.ClusterID, Previous: s.PreviousIDs, Member: s.Member, Incarnation: s.Incarnation}
	if o := s.Origin; o.Kind == Migrated {
		r.Migration = lineage.Migration{Index: o.Index, Term: o.Term, Revision: o.Revision}
	}
	return r
}

// OriginOf returns the origin of a migrated cluster, or zero if it is not known where etcd's history ends.
func OriginOf(m lineage.Migration) Origin {
	if m.Index == 0 {
		return Origin{}
	}
	return Origin{Kind: Migrated, Index: m.Index, Term: m.Term, Revision: m.Revision}
}
