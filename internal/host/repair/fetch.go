package repair

import (
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// StartFetch records that a group fetches its lost entries, and describes those. It fails if there is no peer.
func (d *Dir) StartFetch(id raft.GroupID, s raft.LogState) (lost, err error) {
	lost = fmt.Errorf("the log of group %d ends with entry %d, but had entries up to %d",
		datadir.PublicID(id), s.Last, s.Former.LastIndex)
	if s.Former.LastIndex == raft.UnknownIndex {
		lost = fmt.Errorf("the log of group %d may have lost entries after %d", datadir.PublicID(id), s.Last)
	}
	if !s.IsOutgrown() && len(s.Former.Members.Members) > 0 && d.isAlone(s.Former.Members) {
		return nil, errLastCopy(lost)
	}
	d.setPending(id, true)
	return lost, nil
}

// fetchBytes is the approximate size of a response.
const fetchBytes = 1 << 20

// Source reads entries for repairs, from the WAL and from old ones. One goroutine at a time may use it.
type Source struct {
	dir      *Dir
	salvaged map[[2]string]*wal.Salvaged // old WALs by the directories of summary and segments
}

// NewSource returns a Source.
func (d *Dir) NewSource() *Source { return &Source{dir: d} }

// Release frees the old WALs that the Source has read.
func (s *Source) Release() { s.salvaged = nil }

// Entries returns the entries that a request asks for, as far as the WAL has them, or with useOld an old one.
func (s *Source) Entries(id raft.GroupID, r raft.Repair, useOld bool) []raft.Entry {
	entries := entriesAfter(s.dir.log, s.dir.log.Group(id), r)
	if !useOld {
		return entries
	}
	for _, old := range s.oldLogs(id) {
		if len(entries) == 0 {
			entries = entriesAfter(old, old.Group(id).Recovered, r)
		}
	}
	return entries
}

// WithoutSuperseded returns the entries of a response, without those that the lost log had superseded. Only a leader
// could truncate those again.
func (s *Source) WithoutSuperseded(id raft.GroupID, r raft.Repair) []raft.Entry {
	var best wal.Recovered
	for _, old := range s.oldLogs(id) {
		if log := old.Group(id).Recovered; isMoreUpToDate(log, best) {
			best = log
		}
	}
	return matchingPrefix(best, r)
}

func isMoreUpToDate(a, b wal.Recovered) bool {
	termA, termB := directory.LogState(a).LastTerm(), directory.LogState(b).LastTerm()
	if termA != termB {
		return termA > termB
	}
	return a.LastIndex > b.LastIndex
}

// entriesAfter returns the entries after r.PrevLogIndex, if the log has that entry with term r.PrevLogTerm.
func entriesAfter(source directory.EntrySource, log wal.Recovered, r raft.Repair) []raft.Entry {
	//mutant:false 2 fetch-ignores-previous-term
	if term, ok := log.Term(r.PrevLogIndex); !ok || term != r.PrevLogTerm || r.PrevLogIndex == log.LastIndex {
		return nil
	}
	r.Entries, _ = source.Entries(log.Group, r.PrevLogIndex+1, log.LastIndex, fetchBytes)
	return matchingPrefix(log, r) // the writer may have superseded them, and their predecessor, meanwhile
}

// matchingPrefix returns the entries of r before the first one whose term conflicts with log.
func matchingPrefix(log wal.Recovered, r raft.Repair) []raft.Entry {
	for i, e := range r.Entries {
		if term, ok := log.Term(e.Index); ok && term != e.Term {
			return r.Entries[:i]
		}
	}
	return r.Entries
}

// oldLogs returns the old WALs, the newest first.
func (s *Source) oldLogs(id raft.GroupID) (logs []*wal.Salvaged) {
	d := s.dir
	if s.salvaged == nil {
		s.salvaged = map[[2]string]*wal.Salvaged{}
	}
	dirs, _, _ := directory.OldWALs(d.config.FS, d.config.Dir)
	for _, dir := range slices.Backward(append(dirs, d.asideDir(id))) {
		sources := []string{dir}
		// If the WAL's disk was mounted late, only the summary is here, and a later repair has found the segments.
		names, _ := d.config.FS.List(dir)
		if len(slices.DeleteFunc(names, datadir.IsSystemFile)) == 1 {
			sources = dirs
		}
		for _, from := range sources {
			key := [2]string{dir, from}
			if s.salvaged[key] == nil { // after an error it is retried with the next request
				s.salvaged[key], _ = wal.Salvage(d.config.FS, from, d.oldWALOptions(dir))
			}
			if old := s.salvaged[key]; old != nil && old.Summarized {
				logs = append(logs, old)
			}
		}
	}
	return logs
}
