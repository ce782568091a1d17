package offline

import (
	"encoding/binary"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/raft"
)

// serverLog is what is readable of a server's log.
type serverLog struct {
	wals       []walReader // the current one, and during a repair the previous ones, newest first
	last       raft.Index  // the member's last index, whether or not that entry is readable
	openEnd    bool        // it may have had more entries
	summarized bool
	intact     bool // the current WAL has no corruption
	sealed     bool // the member has closed it
	repairing  bool
	members    raft.Configuration
	close      func() error
}

// walReader reads the server's group in one WAL.
type walReader struct {
	wal.Summary
	entries func(g raft.GroupID, from, to raft.Index, bytesMax uint64) ([]raft.Entry, error)
}

func (d *Dir) walOptions() wal.Options {
	o := wal.Options{ID: d.incarnation(), Summary: d.join(datadir.SummaryName)}
	// 0.1.0 and 0.2.0 update neither the mirror nor the summary, which would hide the entries that they have written.
	if stale, _ := datadir.RanWithoutMirror(readOnly, d.path); stale {
		o.Summary = ""
	}
	return o
}

func (d *Dir) readLog() (*serverLog, error) {
	o := d.walOptions()
	current, err := wal.Salvage(readOnly, d.join(datadir.WALDir), o)
	if err != nil {
		return nil, err
	}
	l := &serverLog{openEnd: !current.Complete, summarized: current.Summarized, close: func() error { return nil }}
	l.sealed = current.Sealed
	w := walReader{current.Group(serverGroup), current.Entries}
	if intact, err := wal.Read(readOnly, d.join(datadir.WALDir), o); err == nil {
		l.openEnd = len(d.glob(datadir.LiveSegments)) == 0 && datadir.HasRun(readOnly, d.path)
		w.Recovered, w.entries, l.close = intact.Group(serverGroup), intact.Entries, intact.Close
		l.intact = true
	}
	l.add(w)
	summaries := d.glob(datadir.EvidenceDir+"/wal-*/summary*", asideDir+"/summary")
	for _, summary := range slices.Backward(summaries) {
		dirs := []string{filepath.Dir(summary)}
		// If the WAL's disk was mounted late, the segments are next to a later summary.
		names, _ := readOnly.List(dirs[0])
		if len(slices.DeleteFunc(names, datadir.IsSystemFile)) == 1 {
			dirs = append(d.glob(datadir.EvidenceDir+"/wal-*"), d.join(datadir.WALDir))
		}
		newest := l.wals[len(l.wals)-1].Summary
		for _, dir := range dirs {
			old, err := wal.Salvage(readOnly, dir, wal.Options{ID: o.ID, Summary: summary})
			if err != nil {
				return nil, errors.Join(err, l.close())
			}
			// A WAL that ends before the current one may have entries that have since been overwritten.
			g := old.Group(serverGroup)
			if endOf(g).Compare(endOf(newest)) > 0 || strings.HasSuffix(summary, ".moving") {
				l.add(walReader{g, old.Entries})
			}
		}
	}
	f, _ := host.ReadDataDir(readOnly, d.path)
	for _, g := range f.Groups {
		l.repairing = l.repairing || !g.Log.IsOutgrown()
		if g.Log.Former.LastIndex == raft.UnknownIndex {
			l.openEnd = true
		} else {
			l.last = max(l.last, g.Log.Former.LastIndex)
		}
	}
	return l, nil
}

func (l *serverLog) add(w walReader) {
	l.wals, l.last = append(l.wals, w), max(l.last, w.LastIndex)
	if c, err := raft.DecodeConfiguration(w.Members.Data); err == nil && len(c.Members) > 0 {
		l.members = c
	}
}

// contradicts reports whether the current WAL is known to have an entry of another term at a position. A corrupt one
// without a summary may show the terms of entries that were overwritten. Unlike a member at startup, a salvage accepts
// a state that is ahead of the log: the end of the log may be what was lost.
func (l *serverLog) contradicts(p recovery.Position) bool {
	term, ok := l.wals[0].Term(p.Index)
	isReliable := ok && (l.intact || l.summarized)
	log, state := lineage.Log{Last: lineage.Position{Term: term, Index: p.Index}}, lineage.Log{Last: p}
	return isReliable && lineage.Compare(lineage.Record{Log: log}, lineage.Record{Log: state}).Is(lineage.Forked)
}

// next returns the first readable entries from an index on, or none.
func (l *serverLog) next(from raft.Index) ([]raft.Entry, error) {
	first := l.last + 1
	for _, w := range l.wals {
		if w.LastIndex >= from {
			first = min(first, w.FirstIndex)
		}
	}
	for from = max(from, first); from <= l.last; from++ {
		for _, w := range l.wals {
			if from < w.FirstIndex || from > w.LastIndex {
				continue
			}
			if es, err := w.entries(serverGroup, from, w.LastIndex, pageBytes); !errors.Is(err, wal.ErrNotFound) {
				return es, err
			}
		}
	}
	return nil, nil
}

// commandOf decodes an entry. Entries without an origin are the host's own: a server uses no sessions.
func commandOf(e raft.Entry) (c kv.Command, ok bool, err error) {
	if e.Type != raft.EntryCommand || len(e.Data) < host.HeaderBytes || binary.LittleEndian.Uint64(e.Data) == 0 {
		return c, false, nil
	}
	err = c.UnmarshalBinary(e.Data[host.HeaderBytes:])
	return c, err == nil, err
}

// isServer reports whether the directory's state machine is the server's store.
func (d *Dir) isServer() bool {
	if len(d.glob(datadir.Stores+"/MANIFEST-*", datadir.Stores+"/*.sst")) > 0 {
		return true
	}
	if snapshots, err := d.snapshots(); err == nil {
		for _, m := range snapshots.List(serverGroup) {
			magic := make([]byte, 4)
			if r, err := openState(snapshots, m); err == nil {
				r.Read(magic)
				r.Close()
			}
			if string(magic) == "BLSk" {
				return true
			}
		}
	}
	l, err := d.readLog()
	if err != nil {
		return false
	}
	defer l.close()
	es, _ := l.next(1)
	// A few commands of another application may happen to decode, but not many, and not as a Publish.
	const many = 16
	commands := 0
	for _, e := range es {
		c, ok, err := commandOf(e)
		if ok {
			commands++
		}
		isPublish := c.Publish != nil && len(c.Publish.ClientURLs) > 0
		if err != nil || commands == many || isPublish {
			return err == nil
		}
	}
	return false
}
