package host

import (
	"cmp"
	"io"

	"github.com/balsa-raft/balsa/internal/host/sender"
)

// pauseRule returns a function that is called after each piece of a snapshot, and reports whether to pause. A pause
// leaves the disk to the WAL, so it is useless unless the log is being written. An outgoing snapshot also pauses only
// while it is written SnapshotRateFactor times as fast as the log grows.
func (s *snapshotterGroup) pauseRule(isOutgoing bool) func() bool {
	previous := s.host.appended.Load()
	allowed := previous
	return func() bool {
		appended := s.host.appended.Load()
		// On a slow disk, one append can outlast many pieces.
		isLogWritten := appended > previous || s.host.writer.Busy()
		previous = appended
		allowed += pieceBytes / sender.SnapshotRateFactor
		isBehind := isOutgoing && appended > allowed
		return isLogWritten && !isBehind
	}
}

// pieceBytes is how much of a snapshot is written between two pauses.
const pieceBytes = 256 << 10

// throttledWriter counts the bytes written, and pauses after each piece.
type throttledWriter struct {
	w        io.Writer
	n        int64
	pause    func() error
	pausedAt int64 // n at the last pause

	interrupted func() error
	err         error // from interrupted or pause; all further writes fail with it
}

func (p *throttledWriter) Write(b []byte) (written int, err error) {
	for len(b) > 0 && err == nil {
		p.err = cmp.Or(p.err, p.interrupted())
		if p.err == nil && p.n-p.pausedAt >= pieceBytes && p.pause != nil {
			p.err, p.pausedAt = p.pause(), p.n
		}
		if p.err != nil {
			return written, p.err
		}
		var n int
		n, err = p.w.Write(b[:min(len(b), pieceBytes)])
		p.n += int64(n)
		written += n
		b = b[n:]
	}
	return written, err
}
