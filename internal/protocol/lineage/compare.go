package lineage

import "slices"

// Relation says how one history is related to another.
type Relation string

// The relations, from the point of view of Compare's first argument.
const (
	Fenced    Relation = "fenced off" // the other cluster was recovered from this one
	Successor Relation = "successor"  // the other cluster is among the Previous ones
	Unrelated Relation = "unrelated"  // the cluster IDs differ otherwise

	OtherBootstrap Relation = "other bootstrap" // there are two clusters with this ID
	Superseded     Relation = "superseded"      // the cluster has replaced this directory

	Same   Relation = "same"
	Behind Relation = "behind" // this log is a prefix of the other
	Ahead  Relation = "ahead"  // the other log is a prefix of this one
	Forked Relation = "forked" // neither log is a prefix of the other

	Unknown Relation = "unknown" // the records show no difference, and no prefix either
)

// Result is the result of Compare.
type Result struct {
	Relation Relation
	// Conclusive is false if the evidence has another explanation, which the rule names. Two rules are conclusive
	// despite one, because no further evidence exists: differInQuorum, and Log.contains for an old archive.
	Conclusive bool
}

func conclusive(r Relation) Result { return Result{r, true} }
func presumed(r Relation) Result   { return Result{r, false} }

var unknown = presumed(Unknown)

// Is reports whether the relation is one of these, conclusively or not.
func (r Result) Is(relations ...Relation) bool { return slices.Contains(relations, r.Relation) }

// Proves reports whether the relation is conclusively one of these.
func (r Result) Proves(relations ...Relation) bool { return r.Conclusive && r.Is(relations...) }

// IsOtherCluster reports whether the two sides are from different clusters, with or without the same ID.
func (r Result) IsOtherCluster() bool { return r.Is(Fenced, Successor, Unrelated, OtherBootstrap) }

// IsOneCluster reports whether two records are of one cluster, or of a cluster and its clone. The ID alone does not
// show that, so it is false for a record without directories.
func IsOneCluster(a, b Record) bool {
	areKnown := len(a.Membership.directories()) > 0 && len(b.Membership.directories()) > 0
	return areKnown && !Compare(a, b).IsOtherCluster()
}

// Compare returns the relation of one history to another.
func Compare(own, other Record) Result {
	if own.Cluster != other.Cluster {
		return compareClusters(own, other)
	}
	if r := compareBootstraps(own, other); r != unknown {
		return r
	}
	return compareLogs(own.Log, other.Log)
}

func compareClusters(own, other Record) Result {
	switch {
	case slices.Contains(own.Previous, other.Cluster):
		return conclusive(Successor)
	case own.Cluster == 0 || other.Cluster == 0:
		return unknown
	case IsRecoveredFrom(other.Cluster, own.Cluster):
		return conclusive(Fenced)
	}
	return conclusive(Unrelated)
}
