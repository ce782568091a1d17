package watch

type semaphore chan struct{}

// acquire reports false if cancel is closed first. cancel may be nil.
func (s semaphore) acquire(cancel <-chan struct{}) bool {
	select {
	case s <- struct{}{}:
		return true
	case <-cancel:
		return false
	}
}

func (s semaphore) release() { <-s }
