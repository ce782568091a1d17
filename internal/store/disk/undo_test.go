package disk

import (
	"fmt"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// restart syncs the disk, cuts the power, and reopens it.
func (p *modelTest) restart() {
	p.must(p.d.Sync())
	fs := p.fs.CrashClone(memfs.CrashConfig{})
	p.must(p.d.Close())
	p.fs = fs
	p.open()
}

func (p *modelTest) read(check func(kv.DiskReader)) {
	r, err := p.d.Read()
	p.must(err)
	check(r)
	p.must(r.Close())
}

// TestUndo: the parts of a command are seen at the next revision only, also after a crash. Undo leaves the disk as it
// was before them, however often it is interrupted, and other commands can then make that revision.
func TestUndo(t *testing.T) {
	t.Parallel()
	for seed := range uint64(8) {
		p := newModelTest(t, seed)
		for range 3 {
			for range 8 {
				p.batch()
			}
			before := p.m
			unchanged := func(r kv.DiskReader) { p.checkAt(r, before.Current) }
			p.m = p.m.clone()
			for sub := int32(0); sub < 30; {
				part := &kv.DiskBatch{State: before.DiskState}
				for n := 1 + p.r.IntN(8); n > 0; n, sub = n-1, sub+1 {
					key := modelKeys[p.r.IntN(len(modelKeys))]
					part.Changes = append(part.Changes, p.change(key, before.Current+1, sub))
				}
				p.commit(part)
				p.read(unchanged)
				p.read(func(r kv.DiskReader) { p.checkAt(r, before.Current+1) })
			}
			p.m = before
			for p.restart(); p.r.IntN(2) == 0; p.restart() {
				s := p.d.(*store)
				last, err := s.lastChanges(position{mod: before.Current + 1}, position{mod: before.Current + 2})
				p.must(err)
				p.must(s.undo(last[:p.r.IntN(len(last)+1)]))
				p.read(unchanged)
			}
			for range 5 {
				p.read(unchanged)
			}
			p.must(p.d.Undo())
			for range 5 {
				p.check()
			}
		}
		p.must(p.d.Close())
	}
}

// TestLongKeysAreHandledInSteps: Undo, Trim and Changes bound their memory in bytes, and not by a number of keys.
func TestLongKeysAreHandledInSteps(t *testing.T) {
	t.Parallel()
	const keys, keyBytes = 24, 48 << 10
	p := newModelTest(t, 1)
	s := p.d.(*store)
	revision := func(n int64, finished bool) {
		b := &kv.DiskBatch{State: kv.DiskState{Current: n - 1}}
		for sub := range int32(keys) {
			b.Changes = append(b.Changes, p.change(fmt.Sprint(sub, strings.Repeat("k", keyBytes)), n, sub))
		}
		if finished {
			b.State.Current = n
		}
		p.commit(b)
	}
	revision(2, true)
	revision(3, true)
	revision(4, false)
	if last, err := s.lastChanges(position{mod: 4}, position{mod: 5}); err != nil || len(last) != 1 {
		t.Errorf("Undo takes %d changes at a time: %v", len(last), err)
	}
	p.must(s.Undo())
	p.read(func(r kv.DiskReader) {
		p.must(r.Changes(4, 4, false, func([]byte, *kv.Stored) bool { t.Error("a change is left"); return false }))
		events, err := r.(*reader).newIter(appendEvent(nil, position{}), appendEvent(nil, position{mod: 4}))
		p.must(err)
		events.First()
		var some changeChunk
		if p.must(some.readEvents(events, changesMax)); len(some.changes) == 2*keys {
			t.Errorf("Changes takes %d bytes at a time", len(some.bytes))
		}
	})
	trim := trimmer{floor: 3}
	if _, err := s.walk(&trim, 1000); err != nil || trim.queue.memtableBytes() > 2*keyBytes {
		t.Errorf("Trim takes %d bytes at a time: %v", trim.queue.memtableBytes(), err)
	}
	p.must(p.d.Close())
}
