package wal

import (
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

var budgeted = Options{SegmentBytes: 16 * blockBytes, BytesMax: 1 << 20, ID: 7}

// settle calls Prepare until it has nothing left to do.
func settle(t *testing.T, l *Log) {
	t.Helper()
	for range 1000 {
		before := l.Stats()
		prepare(t, l, 1)
		if after := l.Stats(); after.Moved == before.Moved && after.Bytes == before.Bytes {
			return
		}
	}
	t.Fatalf("Prepare does not come to an end: %+v", l.Stats())
}

// TestBudget: idle groups keep a third of each segment live, or one entry that is larger than a segment. A power
// failure at any moment loses nothing.
func TestBudget(t *testing.T) {
	for name, idle := range map[string]struct{ groups, bytes int }{"many": {60, 7000}, "large": {1, 200 << 10}} {
		t.Run(name, func(t *testing.T) {
			d := memfs.New()
			l, m := mustOpen(t, d, budgeted), model{}
			for i := range raft.Index(120) {
				busy := put(1, 1, i+1, strings.Repeat("b", 14000))
				if i > 0 {
					busy.First, busy.BaseTerm = i+1, 1
				}
				batch := []Save{busy}
				if int(i) < idle.groups {
					batch = append(batch, put(raft.GroupID(i+2), 1, 1, strings.Repeat("i", idle.bytes)))
				}
				mustAppend(t, l, batch...)
				m = m.apply(batch)
				var images []*memfs.FS
				d.SetHook(func(op memfs.Op, _ string) error {
					if op == memfs.OpSyncDir && l.Stats().Moved < 300<<10 {
						images = append(images, d.CrashClone(memfs.CrashConfig{}))
					}
					return nil
				})
				settle(t, l)
				d.SetHook(nil)
				for _, image := range images {
					mustRecover(t, image, budgeted, m)
				}
				if s := l.Stats(); s.Bytes > budgeted.BytesMax+int64(idle.bytes) {
					t.Fatalf("after %d batches: %+v", i, s)
				}
			}
			mustRecover(t, d, budgeted, m)
		})
	}
}

// TestBudgetThatCannotBeMet: entries that fill half a segment each are not moved forever.
func TestBudgetThatCannotBeMet(t *testing.T) {
	l := mustOpen(t, memfs.New(), budgeted)
	for i := range raft.Index(40) {
		mustAppend(t, l, put(1, 1, i+1, strings.Repeat("x", 33<<10)))
		settle(t, l)
	}
	if s := l.Stats(); s.Moved > (moveCredit+4)*(s.Written-s.Moved) {
		t.Errorf("too much was moved: %+v", s)
	}
}

// TestMovingEarnsNoCredit: with tiny segments every move starts a segment. If that counted as an append, an idle log
// would move its entries forever.
func TestMovingEarnsNoCredit(t *testing.T) {
	l := mustOpen(t, memfs.New(), Options{SegmentBytes: 3 * blockBytes, BytesMax: 1, ID: 7})
	for i := range raft.GroupID(12) {
		mustAppend(t, l, put(i+1, 1, 1, "x"))
	}
	settle(t, l)
}

// TestSegmentsGrowWithGroups: the checkpoint must not fill a segment that a budget has made small.
func TestSegmentsGrowWithGroups(t *testing.T) {
	l := mustOpen(t, memfs.New(), budgeted)
	var batch []Save
	for id := range raft.GroupID(2000) {
		batch = append(batch, put(id+1, 1, 1, "x"))
	}
	mustAppend(t, l, batch...)
	settle(t, l)
	if restated, _ := l.encodeCheckpoint(); l.next.size < 8*int64(len(restated)) {
		t.Errorf("the next segment has %d bytes, and restating takes %d", l.next.size, len(restated))
	}
}
