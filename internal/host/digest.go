package host

import (
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/host/digest"
)

// digests is the part of a group's divergence detection that the applier and the shard share: see shard_digest.go.
type digests struct {
	mu     sync.Mutex
	series digest.Series // written by the applier

	unresolved atomic.Pointer[error] // see Status.Divergence
}

// add records a batch that the state machine has applied. Called by the applier.
func (d *digests) add(batch []Entry) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range batch {
		d.series.Add(batch[i].Index, batch[i].Term, digest.Digest(batch[i].Digest))
	}
}

// reset is called by the applier before a restore. The skipped entries would otherwise count as changing nothing.
func (d *digests) reset() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.series.Reset()
}

// Digest is a hash of what one entry has changed in a state machine.
type Digest struct {
	// Version identifies how Sum is computed. Only digests of one version are compared. Zero means no digest.
	Version uint32
	Sum     uint64
}

// sumDigests is stored in archives, so it must not change.
func sumDigests(batch []Entry) (sum archive.Digest) {
	for i := range batch {
		if d := batch[i].Digest; d.Version != 0 {
			sum.Version = max(sum.Version, d.Version)
			sum.Sum += digest.Mix64(d.Sum + digest.Mix64(uint64(batch[i].Index)))
		}
	}
	return sum
}
