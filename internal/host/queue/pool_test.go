package queue

import (
	"fmt"
	"runtime"
	"sync"
	"testing"
)

// TestPoolSpawnsOneAtATime: many FIFOs spawn one worker, which spawns the next before it works. The ready list does not
// grow while it is never empty.
func TestPoolSpawnsOneAtATime(t *testing.T) {
	spawned, spawnedAtWork := 0, 0
	p := NewPool(func(*int) { spawnedAtWork = spawned }, 1<<10)
	p.spawn = func() { spawned++ }
	queues := make([]FIFO[int], 100)
	for i := range queues {
		p.Put(&queues[i], 0)
	}
	expect(t, "goroutines for a hundred queues", spawned, 1)
	p.markStarted()
	for i := range 100 * len(queues) {
		p.work()
		expect(t, "goroutines when work starts", spawnedAtWork, 2)
		p.Put(&queues[i%len(queues)], 0)
	}
	if len(p.ready) > 2*len(queues) {
		t.Errorf("the list of %d queues has %d slots", len(queues), len(p.ready))
	}
}

// TestPoolIsBounded: a pool has a worker for each FIFO with work, up to its limit, and one when it is idle.
func TestPoolIsBounded(t *testing.T) {
	var running sync.WaitGroup
	stop := make(chan struct{})
	release, started := make(chan struct{}), make(chan struct{})
	var order []int
	p := NewPool(func(i *int) {
		if *i < 0 {
			started <- struct{}{}
			<-release
			return
		}
		order = append(order, *i)
	}, 3)
	p.Start(func() { running.Go(func() { p.Run(stop) }) })
	queues := make([]FIFO[int], 5)
	for i := range queues {
		p.Put(&queues[i], -1)
	}
	for range 3 {
		<-started
	}
	count := func() int {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.workers
	}
	expect(t, "goroutines while five queues have work", count(), 3)
	for i := range 10 {
		p.Put(&queues[0], i)
	}
	close(release)
	for range 2 {
		<-started
	}
	for !p.Idle() || count() > 1 {
		runtime.Gosched()
	}
	close(stop)
	running.Wait()
	expect(t, "the work of a queue", fmt.Sprint(order), "[0 1 2 3 4 5 6 7 8 9]")
}
