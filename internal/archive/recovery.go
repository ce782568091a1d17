package archive

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
)

// Survivor is the member of a cluster from which that is about to be recovered.
type Survivor struct {
	Cluster      uint64
	Incarnations []uint64 // of the members in its configuration
	Origin       datadir.Origin
	Fingerprints []lineage.Fingerprint
}

// Comparison is how the current history relates to a survivor.
type Comparison struct {
	History   string
	Cluster   uint64 // that wrote it
	End       Point  // its last restorable point
	Encrypted bool
	Loss      lineage.Loss // what the survivor lacks of it

	// IsOwn means that the survivor's cluster has written the history, and not another one with the same ID.
	IsOwn bool
	// HasOtherBranch means that this cluster has written another history too, as after a revert. The survivor's log may
	// continue that one, whatever its last term and index.
	HasOtherBranch bool
	// SameElection and OtherElection say whether both logs have the term of End from the same election. If the evidence
	// is missing, neither is set.
	SameElection, OtherElection bool
}

// Compare compares the current history with a survivor.
func (a *Archive) Compare(ctx context.Context, s Survivor) (Comparison, error) {
	c, err := a.readAll(ctx)
	if err != nil {
		return Comparison{}, err
	}
	h, err := c.pick(ctx, "")
	if err != nil {
		return Comparison{}, err
	}
	head, err := c.loadHead(ctx, h)
	if err != nil {
		return Comparison{}, err
	}
	result := Comparison{History: h.id, Cluster: h.newest().Cluster}
	result.Loss = decideLoss(s.Origin, []uint64{s.Cluster}, h.id, result.Cluster, head.Last)
	writer := lineage.OfCluster(result.Cluster, head.Incarnations)
	result.IsOwn = !lineage.Compare(lineage.OfCluster(s.Cluster, s.Incarnations), writer).IsOtherCluster()
	result.HasOtherBranch = slices.ContainsFunc(c.intact(), func(other *backupHistory) bool {
		return other != h && other.newest().Cluster == result.Cluster
	})
	ranges, err := a.rangesOf(ctx, h, true)
	if err != nil || len(ranges) == 0 {
		return Comparison{}, cmp.Or(err, h.corrupt, ErrNotArchived)
	}
	last := ranges[len(ranges)-1]
	result.End, result.Encrypted = last.To, last.Encrypted
	own, archived := lineage.FirstCommand(s.Fingerprints, logPosition(head.Last.Point)), head.Last.FirstCommand
	if own != 0 && archived != 0 && result.End.Term == head.Last.Term {
		result.SameElection, result.OtherElection = own == archived, own != archived
	}
	return result, nil
}

// IsUploading reports whether a cluster still writes the current history. It asks that cluster as a new leader would,
// and calls wait before each look at the archive, until that returns false. Without the permission to ask, it notices
// only a cluster that has clients.
func (a *Archive) IsUploading(ctx context.Context, wait func() bool) (bool, error) {
	before, h, err := a.readCurrent(ctx)
	if err != nil {
		return false, err
	}
	holder := before.records.holder(h.id)
	if holder.kind == kindReleased {
		return false, nil
	}
	// With the holder's term, the next leader of that history deletes the question and the objection.
	question := record{kind: kindQuestion, history: h.id, number: holder.number, writer: rand.Uint64()}
	if a.impatient().putRecord(ctx, question, header{}) == nil {
		a.impatient().signal(ctx)
		defer a.impatient().deleteQuestion(ctx, question)
	}
	for wait() {
		now, current, err := a.readCurrent(ctx)
		if err != nil {
			return false, err
		}
		hasGrown := current.id == h.id && current.lastIndex() > h.lastIndex()
		if hasGrown || now.records.hasObjection(h.id, question.number, question.writer) {
			return true, nil
		}
	}
	return false, nil
}

// readCurrent returns the current history, with the names of its last objects.
func (a *Archive) readCurrent(ctx context.Context) (catalog, *backupHistory, error) {
	c, err := a.read(ctx, "")
	if err != nil {
		return c, nil, err
	}
	h, err := c.pick(ctx, "")
	if err == nil {
		_, err = c.loadHead(ctx, h)
	}
	return c, h, err
}

func (a *Archive) deleteQuestion(ctx context.Context, question record) {
	name, _, _ := question.encode(header{}) // an empty header always encodes
	a.delete(ctx, name)                     // one that stays is harmless
}
