package resume

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// Group is the only group of a server.
const Group raft.GroupID = 1

// EndOf returns the end of a log.
func EndOf(log wal.Recovered) lineage.Position {
	term, _ := log.Term(log.LastIndex)
	return lineage.Position{Term: term, Index: log.LastIndex}
}

// Report describes a member's log. Members exchange it as JSON, so the names of its fields must not change.
type Report struct {
	datadir.Identity
	HasLeader bool   // it is running, and knows a leader
	Starting  bool   // it is running, and has known no leader since its start
	Reverted  bool   // it is stopped, and waits to resume
	HasFloor  bool   // it needs no more reports
	Nonce     uint64 // tells a stopped member from a copy of it

	Term          raft.Term
	Last          lineage.Position
	Committed     lineage.Position // as of some seconds ago
	Lost          lineage.Position // where the log ended before a repair; its Index may be raft.UnknownIndex
	Configuration []byte           // the latest, encoded as in an entry
	Fingerprints  []lineage.Fingerprint
	Stamps        []datadir.PeerStamp
}

// Log is a wal.Log or a wal.Reader.
type Log interface {
	Group(raft.GroupID) wal.Recovered
	lineage.EntryReader
}

const (
	// termsMax bounds the terms that a report reads from the log. Of earlier ones it has only the stored fingerprints.
	termsMax = 64
	// reportBytesMax bounds an encoded report. A longer one is rejected.
	reportBytesMax = 1 << 20
)

// NewReport describes a log. The fingerprints in history cover its compacted part, but may be seconds old.
func NewReport(id datadir.Identity, log Log, c raft.Configuration, evidence datadir.RevertEvidence) (Report, error) {
	state := log.Group(Group)
	r := Report{
		Identity: id, Term: state.HardState.CurrentTerm, Last: EndOf(state), Stamps: evidence.Peers,
		Configuration: raft.AppendConfiguration(nil, c), Fingerprints: slices.Clone(evidence.Fingerprints),
	}
	for _, commit := range evidence.Commits {
		if commit.Group == Group {
			r.Committed = lineage.Position{Term: commit.Term, Index: commit.Index}
		}
	}
	r.addPosition(state, state.LastIndex)
	for _, run := range state.Terms[max(0, len(state.Terms)-termsMax):] {
		first := max(run.First, state.FirstIndex)
		r.addPosition(state, first-1)
		r.addPosition(state, first)
		start, err := lineage.StartOfTerm(log, Group, first, state.LastIndex)
		if err != nil {
			return r, err
		}
		r.Fingerprints = append(r.Fingerprints, start...)
	}
	return r, nil
}

func (r *Report) addPosition(log wal.Recovered, i raft.Index) {
	if term, ok := log.Term(i); ok {
		r.Fingerprints = append(r.Fingerprints, lineage.Fingerprint{Group: Group, Term: term, Index: i})
	}
}

// record leaves out the members, because Judge checks each one's directory against the newest configuration.
func (r Report) record() lineage.Record {
	return lineage.Record{Log: lineage.Log{Group: Group, Last: r.Last, Fingerprints: r.Fingerprints}}
}

func (r Report) membership() lineage.Record {
	return lineage.Record{Member: r.Member, Incarnation: r.Incarnation}.WithMembers(r.Members())
}

// IsPrefixOf reports whether another log has all entries of this one. The result need not be conclusive: a member that
// has joined from a snapshot lacks the fingerprints for that, and could never resume.
func (r Report) IsPrefixOf(other Report) bool {
	return lineage.Compare(r.record(), other.record()).Is(lineage.Same, lineage.Behind)
}

// Members returns the report's configuration.
func (r Report) Members() raft.Configuration {
	c, _ := raft.DecodeConfiguration(r.Configuration) // ReadReport has checked it
	return c
}

// Encode returns the response to peerquery.LogReport.
func (r Report) Encode() []byte {
	b, _ := json.Marshal(r) // numbers and bytes, so it cannot fail
	return b
}

// ReadReport decodes the response to peerquery.LogReport.
func ReadReport(from io.Reader) (r Report, err error) {
	if err := json.NewDecoder(io.LimitReader(from, reportBytesMax)).Decode(&r); err != nil {
		return r, err
	}
	if r.Last.Term > r.Term || r.Term >= 1<<62 || r.Last.Index >= raft.UnknownIndex {
		return r, fmt.Errorf("a log in term %d cannot end at %v", r.Term, r.Last)
	}
	_, err = raft.DecodeConfiguration(r.Configuration)
	return r, err
}
