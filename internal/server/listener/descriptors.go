package listener

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/store/openfiles"
)

// A member stops when it cannot open its next WAL segment. So client connections get only the file descriptors that
// are left after a reserve.

const (
	// descriptorsMin is the lowest limit with which a member starts.
	descriptorsMin = 256
	// ownDescriptors is the reserve in addition to the stores': 64 for unidentified connections on the peer port, 64
	// for peers, and 64 for WAL segments, snapshots, backups, the audit log and the listeners.
	ownDescriptors = 192
	// connsMin keeps a member reachable when something else in the process takes all descriptors.
	connsMin = 16
	// connsFew is the connection limit below which a warning is logged.
	connsFew = 1000
	// descriptorCountInterval is how often the open descriptors are counted.
	descriptorCountInterval = time.Second

	raiseDescriptorLimit = "raise the limit on open files (ulimit -n, or LimitNOFILE in systemd)"
)

// DescriptorLimit returns the process's soft limit. It is very large if the system has none.
func DescriptorLimit() int {
	if n, ok := platform.OpenFilesMax(); ok {
		return int(min(n, math.MaxInt32))
	}
	return math.MaxInt32
}

func CheckDescriptorLimit(limit int) error {
	if limit < descriptorsMin {
		return fmt.Errorf("server: this process may open %d files, and a member needs at least %d: %s",
			limit, descriptorsMin, raiseDescriptorLimit)
	}
	return nil
}

// connsWithin returns how many client connections fit into a descriptor limit, given the number of other open
// descriptors.
//
// The reserve is not always enough: the WAL keeps every segment open and grows with the snapshot size, and an
// application that embeds the server has files too. So a part of it always stays free above what is in use.
func connsWithin(limit, others int) int {
	store := openfiles.ForStore(uint64(limit))
	// Compactions and a restore open files beyond the store's cache, and a growing store opens more within a second.
	burst, own := min(store, 1000), min(ownDescriptors, limit/2)
	return max(connsMin, limit-max(store+burst+own, others+burst+own/2))
}

// TrackDescriptors adjusts the connection limit to the descriptors that the rest of the process uses, until ctx ends.
func (b *ConnBudget) TrackDescriptors(ctx context.Context) {
	limit := DescriptorLimit()
	if n := connsWithin(limit, 0); n < connsFew {
		b.logger.Warn("the limit on open files allows few client connections", "open-files-limit", limit,
			"connections-limit", n, "advice", raiseDescriptorLimit)
	}
	for wakeup.Wait(ctx, descriptorCountInterval) {
		b.fitDescriptors(DescriptorLimit(), platform.OpenFiles)
	}
}

func (b *ConnBudget) fitDescriptors(limit int, open func() (int, bool)) {
	others := 0
	// Counting costs time per descriptor, so skip it while there are too few connections to exhaust them.
	if before, _ := b.Stats(); before > limit/16 {
		all, ok := open()
		if !ok {
			return // the count itself needs a descriptor
		}
		after, _ := b.Stats()
		others = all - max(before, after)
	}
	b.setCountMax(connsWithin(limit, others))
}
