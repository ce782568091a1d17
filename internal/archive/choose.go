package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

// Restorer describes the cluster that a restore creates.
type Restorer struct {
	History   string   // a prefix of the ID; empty for the current one
	Addresses []string // its members' peer addresses; none for a drill
	// Automatic means that History is a setting, which may have been left in place since an earlier restore.
	Automatic bool
	// OwnBump means that the operator has chosen the new revision, so Choice.RevisionMax may be too low.
	OwnBump bool
	// HasTarget means that the restore may not need the history's end, so Choice.Newest may be too low.
	HasTarget bool
}

// Choice is the result of Choose.
type Choice struct {
	History     string
	Newest      Point
	RevisionMax int64 // the highest revision in any history
}

// Choose returns the history from which a cluster is restored.
func (a *Archive) Choose(ctx context.Context, r Restorer) (Choice, error) {
	c, err := a.read(ctx, "")
	if err != nil {
		return Choice{}, err
	}
	return c.choice(ctx, r)
}

func (c *catalog) choice(ctx context.Context, r Restorer) (Choice, error) {
	h, err := c.choose(ctx, r)
	if err != nil {
		return Choice{}, err
	}
	end, err := c.loadHead(ctx, h)
	if err != nil && !(r.HasTarget && isUnreadableObject(err)) {
		return Choice{}, err
	}
	highest, err := c.revisionMax(ctx)
	if r.OwnBump && staysUnreadable(err) {
		err = nil
	}
	return Choice{h.id, end.Last.Point, highest}, err
}

func (c *catalog) choose(ctx context.Context, r Restorer) (*backupHistory, error) {
	h, err := c.match(ctx, r.History)
	if err == nil && r.History != "" && r.Automatic {
		h, err = c.ownSuccessor(ctx, h, r.Addresses)
	}
	if err == nil {
		err = h.checkManifests()
	}
	if err == nil && r.History == "" {
		err = c.checkAddresses(ctx, h, r.Addresses)
	}
	return h, err
}

// standing is what decides whether a history may be the current one, in an archive that has a claim:
//
//	the history is                             it contends
//	claimed                                    always
//	not listed in the claim                    if it has an intact manifest or a segment
//	listed, with the end at which it was left  if it has grown beyond that end
//	listed without an end, such as a drill's   never
type standing struct {
	claimed bool // by one of the latest claims
	listed  bool // the claim's writer knew of it
	ended   bool // the claim has replaced it, and records its end
	intact  bool // it has a manifest that is not known to be corrupt

	newerFull, newerLog bool // it has such an object after its recorded end or, without one, at all
}

// needsLog reports whether contends may depend on newerLog, which costs a listing.
func (s standing) needsLog() bool {
	if s.listed {
		return !s.claimed && s.ended
	}
	return !s.claimed && !s.intact
}

// contends reports whether the history may have the newest data. If several do, an operator must choose.
func (s standing) contends() bool {
	switch {
	case s.claimed:
		return true
	case !s.listed:
		//mutant:false archive-unlisted-history-ignored
		return s.intact || s.newerLog
	}
	//mutant:false archive-grown-history-ignored
	return s.ended && (s.newerFull || s.newerLog)
}

// checkAddresses rejects the current history if another one was written from the restorer's addresses, and the current
// one was not. A drill that starts while production is down is indistinguishable from a restore on other hosts.
func (c *catalog) checkAddresses(ctx context.Context, current *backupHistory, addresses []string) error {
	if len(c.all) == 1 || len(addresses) == 0 || current.hadAnyOf(addresses) {
		return nil
	}
	if err := c.loadAll(ctx); err != nil {
		return err
	}
	among := []*backupHistory{current}
	for _, h := range c.all {
		mayBeHere := h != current && h.isUnreadable() && errors.Is(h.unreadable, errIsolated) // unlike a cold one
		if s, _ := c.claim.entryFor(h.id); !s.Retired && (h.hadAnyOf(addresses) || mayBeHere) {
			among = append(among, h)
		}
	}
	if len(among) == 1 || current.hadAnyOf(addresses) {
		return nil
	}
	return fmt.Errorf("the current history %s was written at other peer addresses, and another one at these: %w",
		current.id, c.ambiguous(ctx, among))
}

// ownSuccessor returns the named history or, if this same setting has already restored the cluster from it, the history
// that replaced it. Restoring the named one again would discard all later writes.
func (c *catalog) ownSuccessor(ctx context.Context, named *backupHistory, addresses []string) (*backupHistory, error) {
	contenders, err := c.contenders(ctx)
	if err == nil && !slices.Equal(contenders, []*backupHistory{named}) {
		err = c.loadAll(ctx)
	}
	if err != nil {
		return nil, err
	}
	return c.decideSuccessor(named, contenders, addresses)
}

// decideSuccessor is the decision of ownSuccessor. It makes no request.
func (c *catalog) decideSuccessor(
	named *backupHistory, contenders []*backupHistory, addresses []string,
) (*backupHistory, error) {
	for _, h := range contenders {
		if err := h.checkManifests(); err != nil {
			return nil, err // it may be that successor
		}
		bySetting := h.isInferred() || slices.ContainsFunc(h.fulls, func(m object) bool { return m.Named })
		here := h.hadAnyOf(addresses)
		mayHaveMoved := bySetting && !h.isInferred()
		switch {
		//mutant:true archive-setting-discards-successor
		case !c.descends(h, named.id):
		case !here && !mayHaveMoved && h.unreadable == nil: // another cluster's, such as a drill
		case here && bySetting && len(contenders) == 1:
			return h, nil
		default:
			choose := remedy.Args{History: named.id}.Do(remedy.ChooseNewHistory,
				"name that one, or promote {history} to discard its writes")
			return nil, fmt.Errorf("%w: history %s has replaced %s, and may be this cluster's: %w", ErrAmbiguous, h.id,
				named.id, choose.Err())
		}
	}
	return named, nil
}

// descends reports whether a history has replaced another, directly or not.
func (c *catalog) descends(h *backupHistory, ancestor string) bool {
	for ids := slices.Clone(h.newest().Replaces); len(ids) > 0 && h.id != ancestor; {
		n := len(ids)
		for _, o := range c.intact() {
			if slices.Contains(ids, o.id) {
				ids = append(ids, o.newest().Replaces...)
			}
		}
		slices.Sort(ids)
		ids = slices.Compact(ids)
		if len(ids) == n || slices.Contains(ids, ancestor) {
			return slices.Contains(ids, ancestor)
		}
	}
	return false
}

// OriginAt returns the origin of a cluster that is restored from a point of a history.
func OriginAt(history string, p Point) datadir.Origin {
	id, _ := strconv.ParseUint(history, 16, 64) // it comes from an object's name, so it is valid
	return datadir.Origin{
		Kind: datadir.FromBackup, History: id,
		Index: uint64(p.Index), Term: uint64(p.Term), Revision: uint64(p.Revision),
	}
}
