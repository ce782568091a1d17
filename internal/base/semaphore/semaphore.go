// Package semaphore has a counting semaphore whose wait can be canceled with a channel.
package semaphore

// Semaphore has as many slots as its capacity.
type Semaphore chan struct{}

// New returns a semaphore with free slots.
func New(slots int) Semaphore { return make(Semaphore, slots) }

// Acquire takes a slot, or reports false if cancel is closed first. cancel may be nil.
func (s Semaphore) Acquire(cancel <-chan struct{}) bool {
	select {
	case s <- struct{}{}:
		return true
	case <-cancel:
		return false
	}
}

// Release frees a slot.
func (s Semaphore) Release() { <-s }
