package balsa

// Abort is Close for a program that cannot wait, or for a test that kills a member. The member hands over to no other
// one, so that these must notice that it is gone. Calls that wait end at once, those of Propose mostly with
// ErrUnknownOutcome. What was acknowledged is durable all the same. Like Close, it interrupts a restore, a replay and a
// snapshot, and waits for the state machine to return. It also cuts short a Close that is in progress.
func (n *Node[C, R]) Abort() error {
	n.leave.skip()
	n.end(ErrClosed)
	return n.release()
}

// Abort is Close without any handing over, as Node.Abort is, for all groups at once.
func (h *Host) Abort() error {
	h.mu.Lock()
	h.closed = true
	h.mu.Unlock()
	err := h.hosts.Abort()
	for _, r := range h.replicas() {
		r.leave.do(func() {})
		r.end(ErrClosed)
	}
	return err
}
