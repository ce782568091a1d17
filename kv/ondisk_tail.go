package kv

import "sort"

// tail is the newest changes of a store on a disk. Those who follow the store read them here, and look on the disk only
// for what they have missed.
type tail struct {
	blocks []tailBlock // in the order of revisions; none is empty
	from   int64       // the first revision whose changes are all here
	bytes  int
}

// tailBlock is the changes of a few revisions. It never changes, so readers need the lock only to find it.
type tailBlock struct {
	events []tailEvent
	last   int64 // their last revision
	bytes  int
}

// tailEvent is a change, and the version at the revision before. That has number 0 if there was none.
type tailEvent struct {
	key         string
	now, before version
}

// tailBytesMax bounds the changes that a store on a disk keeps in memory for those who follow it.
const tailBytesMax = 8 << 20

func (e *tailEvent) bytes() int { return 200 + len(e.key) + len(e.now.value) + len(e.before.value) }

// add adds the next changes, which are all of their revisions. The tail keeps the slice.
func (t *tail) add(events []tailEvent) {
	if len(events) == 0 {
		return
	}
	b := tailBlock{events: events, last: events[len(events)-1].now.mod}
	for i := range events {
		b.bytes += events[i].bytes()
	}
	t.blocks = append(t.blocks, b)
	for t.bytes += b.bytes; t.bytes > tailBytesMax; t.blocks = t.blocks[1:] {
		t.bytes -= t.blocks[0].bytes
		t.from = t.blocks[0].last + 1
		t.blocks[0] = tailBlock{} // otherwise the array under the slice would keep it alive
	}
}

// next returns the changes of the next revisions in [from, to], at most a block, and the revision after them. It
// returns false if the tail does not have them.
func (t *tail) next(from, to int64) (events []tailEvent, after int64, ok bool) {
	if from < t.from {
		return nil, 0, false
	}
	i := sort.Search(len(t.blocks), func(i int) bool { return t.blocks[i].last >= from })
	if i == len(t.blocks) {
		return nil, to + 1, true
	}
	b := &t.blocks[i]
	begin := sort.Search(len(b.events), func(i int) bool { return b.events[i].now.mod >= from })
	end := sort.Search(len(b.events), func(i int) bool { return b.events[i].now.mod > to })
	return b.events[begin:end], min(b.last, to) + 1, true
}
