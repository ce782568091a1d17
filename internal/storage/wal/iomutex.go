package wal

import "sync"

// ioMutex is a mutex that is held across disk I/O. In a testing/synctest bubble the clock stops while a goroutine waits
// for a sync.Mutex, so with one of those a simulated disk stall would never end.
type ioMutex struct {
	once sync.Once
	held chan struct{}
}

func (m *ioMutex) semaphore() chan struct{} {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	return m.held
}

func (m *ioMutex) Lock() { m.semaphore() <- struct{}{} }

func (m *ioMutex) TryLock() bool {
	select {
	case m.semaphore() <- struct{}{}:
		return true
	default:
		return false
	}
}

func (m *ioMutex) Unlock() { <-m.held }
