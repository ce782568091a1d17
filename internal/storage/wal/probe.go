package wal

// Probe writes and syncs an empty frame, to show that a vote could be saved. A failure stops the log, as in Append.
func (l *Log) Probe() error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.failure(); err != nil {
		return err
	}
	l.resetBuf()
	if _, err := l.writeFrame(0); err != nil {
		return l.fail(err)
	}
	return l.external.sync()
}
