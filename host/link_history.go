package host

import (
	"github.com/balsa-raft/balsa/host/internal/history"
	"github.com/balsa-raft/balsa/internal/capability/private"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/stamp"
)

// historyLink implements history.Host. The transport's handshakes call it.
type historyLink struct{ host *Host }

func (l historyLink) Identity() Identity { return l.host.Identity() }
func (l historyLink) Halt(err error)     { l.host.halt("stopped this member permanently", err) }

// openHistory fails if the directory is marked as reverted, and otherwise records this start.
func (h *Host) openHistory(startID uint64) (err error) {
	config := history.Config{FS: h.config.FS, Dir: h.config.Dir, Logger: h.logger, Host: historyLink{h}}
	h.history, err = history.Open(config)
	if err != nil {
		return err
	}
	if err := h.history.RevertError(); err != nil {
		return errorf("%w: %w", ErrFailed, err)
	}
	h.stamps = private.Offer[stamp.Tracker](h, h.history)
	return h.history.RecordStart(datadir.Start{Position: h.log.RecoveredPosition(), ID: startID})
}

// closeHistory writes the history at shutdown, when no part is running.
func (h *Host) closeHistory() {
	if h.transport != nil && h.Err() == nil {
		h.shard.recordCommits()
		h.history.Flush()
	}
}
