package walwriter

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}

// member records the calls of a Writer.
type member struct {
	writer                  *Writer[raft.GroupID]
	calls                   []string
	err, appendErr, noteErr error
}

func newMember() *member {
	m := &member{}
	m.writer = New[raft.GroupID](m, m, 0)
	return m
}

func (m *member) record(format string, args ...any) {
	m.calls = append(m.calls, fmt.Sprintf(format, args...))
}

func (m *member) Err() error             { return m.err }
func (m *member) Fail(err error)         { m.err = err }
func (m *member) WakeShard(inline bool)  { m.record("inline %v", inline) }
func (m *member) WakePreparer()          {}
func (m *member) Drained(g raft.GroupID) { m.record("drained %d", g) }

func (m *member) Append(saves []wal.Save) error {
	m.record("append %d", len(saves))
	return m.appendErr
}

func (m *member) NoteMembers(g raft.GroupID) error {
	m.record("members %d", g)
	return m.noteErr
}

func (m *member) Persisted(g raft.GroupID, seq uint64) bool {
	m.record("persisted %d/%d", g, seq)
	return true
}

func (m *member) put(g raft.GroupID, seq uint64, bytes int) {
	m.writer.Put(g, g, &raft.Save{Seq: seq, Entries: []raft.Entry{{Data: make([]byte, bytes)}}}, 0, bytes)
}

// step returns the calls of one step.
func (m *member) step() string {
	m.calls = nil
	m.writer.Step()
	return strings.Join(m.calls, ", ")
}

func TestReportsOnlyDurableSaves(t *testing.T) {
	m := newMember()
	m.put(1, 1, 0)
	m.put(1, 2, 0)
	m.put(2, 1, 0)
	expect(t, "the write", m.step(), "append 3")
	expect(t, "busy", m.writer.Busy(), true)
	m.put(1, 3, 0)
	m.writer.Barrier(2)
	expect(t, "its report", m.step(), "persisted 1/2, persisted 2/1, inline false")
	expect(t, "busy", m.writer.Busy(), false)
	expect(t, "the next write", m.step(), "append 1")
	expect(t, "idle", m.writer.Idle(), false)
	expect(t, "its report", m.step(), "persisted 1/3, drained 2, inline true")
	expect(t, "idle", m.writer.Idle(), true)
}

func TestFailureIsFinal(t *testing.T) {
	for want, fail := range map[string]func(m *member){
		"append 2":            func(m *member) { m.appendErr = io.EOF },
		"append 2, members 1": func(m *member) { m.noteErr = io.EOF },
	} {
		m := newMember()
		fail(m)
		m.writer.Put(1, 1, &raft.Save{Seq: 1, Reset: true}, 0, 0)
		m.writer.Put(2, 2, &raft.Save{Seq: 1, First: 5}, 0, 0)
		expect(t, "the write", m.step(), want)
		expect(t, "the error", m.err, io.EOF)
		m.appendErr, m.noteErr = nil, nil
		m.put(1, 2, 0)
		expect(t, "later steps", m.step()+m.step(), "")
	}
}

// TestBatchIsBounded: saves that piled up while the disk was stalled are written in several batches.
func TestBatchIsBounded(t *testing.T) {
	m := newMember()
	for i, percent := range []int{2, 80, 80, 150, 2, 2} {
		m.put(1, uint64(i), batchBytesMax/100*percent)
	}
	for _, want := range []string{"append 2", "append 1", "append 1", "append 2"} {
		expect(t, "the write", m.step(), want)
		m.step()
	}
	expect(t, "idle", m.writer.Idle(), true)
}
