package loop

import (
	"math/rand/v2"
	"time"
)

// event is a scheduled call.
type event struct {
	at    time.Duration
	order uint64     // breaks ties: events with the same time run in the order they were pushed
	rand  *rand.Rand // the source that was current when it was scheduled
	f     func()
}

func (e event) before(f event) bool { return e.at < f.at || e.at == f.at && e.order < f.order }

// queue is a min-heap of events.
type queue struct {
	events []event
	pushed uint64
}

func (q *queue) push(e event) {
	q.pushed++
	q.events = append(q.events, e)
	for i := len(q.events) - 1; i > 0 && q.events[i].before(q.events[(i-1)/2]); i = (i - 1) / 2 {
		q.events[i], q.events[(i-1)/2] = q.events[(i-1)/2], q.events[i]
	}
}

func (q *queue) pop() event {
	top, last := q.events[0], len(q.events)-1
	q.events[0] = q.events[last]
	q.events[last] = event{}
	q.events = q.events[:last]
	for i := 0; ; {
		least := i
		for child := 2*i + 1; child <= 2*i+2 && child < last; child++ {
			if q.events[child].before(q.events[least]) {
				least = child
			}
		}
		if least == i {
			return top
		}
		q.events[i], q.events[least] = q.events[least], q.events[i]
		i = least
	}
}
