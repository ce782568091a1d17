package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/balsa-raft/balsa"
)

// How a shard is split, and why nothing is lost.
//
//	            directory                    old group                 new group
//	1 split     new shard, with a Parent     has all keys              has nothing, and takes no requests
//	2 freeze                                 upper part takes no writes
//	3 fill                                                             is given the upper part, piece by piece
//	4 cut                                    upper part is gone        complete
//	5 has split ranges change, no Parent     has the lower part        has the upper part, and gets requests
//
// The old group's leader performs the steps. If it fails midway, the next leader starts again at step 2. The steps are
// idempotent, and a late command of a former leader is harmless: the upper part is frozen, so both leaders copy the
// same data, and a complete group ignores further fills.
//
// Writes to the upper part wait from step 2 to 5, which is the time to copy half a shard, plus an election if the
// leader fails meanwhile. Reads of it wait from step 4 to 5. The lower part never waits.
//
// No write is lost. An acknowledged write precedes the freeze in the old group's log, so it is in the copy. A write
// after the freeze has no effect, and is retried: see keys.go. No write lands in the wrong half, and no read is stale,
// because each group rejects keys that it does not own. Its log decides that, so it holds on all hosts at once, however
// stale the plan that routed the request. A group only ever loses keys, and IDs are never reused, so ranges need no
// epoch number.

// chunkBytes is roughly how much of a shard one command copies. The group applies nothing else meanwhile.
const chunkBytes = 1 << 20

// reconcileShard does a shard's pending work, on its leader.
func (h *host) reconcileShard(ctx context.Context, r *replica) error {
	status := r.node.Status()
	if status.Leader != h.id {
		return nil
	}
	p, err := h.readPlan(ctx) // after Status: move needs a version that is no newer than the plan
	if err != nil {
		return err
	}
	s, upper := p.shard(r.id)
	bytes, complete := r.store.size()
	switch {
	case s.ID == 0 || s.Parent != 0: // the parent's leader handles it
		return nil
	case s.ID == firstShard && !complete: // the first shard: it owns all keys, and has nothing to copy
		_, err := r.node.Propose(ctx, command{Do: fill, Last: true})
		return err
	case upper.ID != 0:
		return h.split(ctx, r, upper)
	case s.Leaving != 0:
		return h.move(ctx, r, s, status.MembersVersion)
	case bytes > h.splitBytes:
		if key := r.store.middle(); key != "" {
			return h.order(ctx, order{Do: split, Shard: s.ID, Key: key})
		}
	}
	return nil
}

// split performs steps 2 to 5.
func (h *host) split(ctx context.Context, old *replica, upper shard) error {
	into := h.shard(upper.ID)
	for ; into == nil; into = h.shard(upper.ID) { // reconcileHost is about to join it
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pollInterval / 100):
		}
	}
	// Freeze nothing until the new group can accept the keys, which needs a quorum.
	if err := propose(ctx, into, command{Do: fill, Key: upper.From, To: upper.To}); err != nil {
		return err
	}
	frozen, err := old.node.Propose(ctx, command{Do: freeze, Key: upper.From})
	switch {
	case err != nil:
		return err
	case frozen.Value == notHere:
		return fmt.Errorf("shard %d cannot freeze the keys from %q on", old.id, upper.From)
	case frozen.Value == done: // and not gone, which means that step 4 is already done
		for chunk := range chunks(old.store.above(upper.From)) {
			chunk.Do, chunk.Key, chunk.To = fill, upper.From, upper.To
			if err := propose(ctx, into, chunk); err != nil {
				return err
			}
		}
		if err := propose(ctx, old, command{Do: cut, Key: upper.From}); err != nil {
			return err
		}
	}
	return h.order(ctx, order{Do: hasSplit, Shard: upper.ID})
}

// propose proposes an idempotent command to a shard.
func propose(ctx context.Context, r *replica, c command) error {
	for {
		_, err := r.node.Propose(ctx, c)
		if err == nil || ctx.Err() != nil || !errors.Is(err, balsa.ErrUnknownOutcome) {
			return err
		}
	}
}

// chunks splits pairs into commands of about chunkBytes. The last one is marked, and there is always at least one.
func chunks(all map[string][]byte) iter.Seq[command] {
	return func(yield func(command) bool) {
		c, bytes := command{Pairs: map[string][]byte{}}, 0
		for _, key := range slices.Sorted(maps.Keys(all)) {
			if bytes > chunkBytes {
				if !yield(c) {
					return
				}
				c, bytes = command{Pairs: map[string][]byte{}}, 0
			}
			c.Pairs[key] = all[key]
			bytes += len(key) + len(all[key])
		}
		c.Last = true
		yield(c)
	}
}
