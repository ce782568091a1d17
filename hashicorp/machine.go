package hashicorp

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"iter"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
)

type entry = balsa.Entry[*raft.Log, any]

// machine runs a raft.FSM as a balsa.StateMachine.
type machine struct {
	fsm      raft.FSM
	batchMax int

	// The FSM has the entries up to applied. A removed server that is added again receives them a second time, and
	// seen is then behind.
	applied, seen balsa.Index

	configuration atomic.Pointer[raft.Log] // the last one that was applied; nil after a restore
	persisting    sync.Mutex               // an FSM does not expect concurrent calls of Persist
}

func (m *machine) Codecs() (balsa.Codec[*raft.Log], balsa.Codec[any]) { return logCodec{}, nil }

func (m *machine) Apply(entries iter.Seq[entry]) error {
	_, batching := m.fsm.(raft.BatchingFSM)
	var batch []entry
	for e := range entries {
		if m.seen = e.Index; e.Index <= m.applied {
			continue
		}
		m.applied = e.Index
		l := e.Command
		l.Index, l.Term = uint64(e.Index), uint64(e.Term)
		if l.Type == raft.LogConfiguration {
			m.configuration.Store(l)
		}
		switch {
		case l.Type == raft.LogBarrier:
		case batching:
			batch = append(batch, e)
		case l.Type == raft.LogCommand:
			e.Reply(m.fsm.Apply(l))
		case l.Type == raft.LogConfiguration:
			if store, ok := m.fsm.(raft.ConfigurationStore); ok {
				store.StoreConfiguration(l.Index, raft.DecodeConfiguration(l.Data))
			}
		}
		if len(batch) == m.batchMax {
			if err := m.applyBatch(batch); err != nil {
				return err
			}
			batch = batch[:0]
		}
	}
	return m.applyBatch(batch)
}

func (m *machine) applyBatch(batch []entry) error {
	if len(batch) == 0 {
		return nil
	}
	logs := make([]*raft.Log, len(batch))
	for i, e := range batch {
		logs[i] = e.Command
	}
	responses := m.fsm.(raft.BatchingFSM).ApplyBatch(logs)
	if len(responses) != len(logs) {
		return fmt.Errorf("ApplyBatch returned %d responses for %d logs", len(responses), len(logs))
	}
	for i, e := range batch {
		e.Reply(responses[i])
	}
	return nil
}

func (m *machine) Snapshot() (func(io.Writer) error, error) {
	if m.seen < m.applied { // the snapshot would contain entries beyond its index
		return nil, errors.New("the log has not caught up with the FSM since this server was removed")
	}
	snapshot, err := m.fsm.Snapshot()
	if err != nil {
		return nil, err
	}
	id := fmt.Sprint("balsa-", uint64(m.applied))
	return func(w io.Writer) error {
		if snapshot == nil { // an FSM without state
			return nil
		}
		m.persisting.Lock()
		defer m.persisting.Unlock()
		defer snapshot.Release()
		s := &sink{w: w, id: id}
		err := snapshot.Persist(s)
		return cmp.Or(err, s.err)
	}, nil
}

func (m *machine) Restore(r io.Reader) error {
	m.applied, m.seen = 0, 0
	m.configuration.Store(nil)
	return m.fsm.Restore(io.NopCloser(r))
}

// sink is a raft.SnapshotSink. It remembers a failure, because Persist may return nil after one.
type sink struct {
	w      io.Writer
	id     string
	closed bool
	err    error
}

func (s *sink) ID() string { return s.id }

func (s *sink) Write(b []byte) (n int, _ error) {
	if s.err == nil {
		n, s.err = s.w.Write(b)
	}
	return n, s.err
}

func (s *sink) Close() error {
	s.closed = true
	return s.err
}

func (s *sink) Cancel() error {
	if !s.closed { // a deferred Cancel follows a successful Close
		s.err = cmp.Or(s.err, errors.New("the FSM canceled the snapshot"))
	}
	return nil
}
