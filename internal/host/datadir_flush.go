package host

// flushMetadata writes the files that nothing waits for. It has its own goroutine: on the preparer's, a stalled data
// disk would leave a WAL on another disk without new segments.
func (h *Host) flushMetadata() {
	if h.Err() != nil || h.stopIfDirLost() {
		return
	}
	h.reverts.Flush()
	h.checkLog(h.log.SyncSummary())
}
