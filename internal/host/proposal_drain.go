package host

// Drain rejects new proposals, and waits for the pending ones to complete: at most an election timeout, and for the
// state machine at most drainApplyMax. Unless it times out, closing the host afterwards leaves no caller with an
// avoidable unknown outcome.
//
// From now on the member declines leadership transfers. If it is a candidate already, Drain also waits for the
// election: if it stopped after the others had voted, they would have no leader for an election timeout.
func (g *Group) Drain() { <-g.startDrain().done }

func (g *Group) startDrain() *drain {
	g.mu.Lock()
	g.draining = true
	g.mu.Unlock()
	d := &drain{future: newFuture()}
	g.wait(d)
	return d
}
