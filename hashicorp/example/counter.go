package main

import (
	"encoding/binary"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// counter is a raft.FSM that counts its commands. It is the same for both libraries.
type counter struct{ count atomic.Uint64 }

func (c *counter) Apply(*raft.Log) any { return c.count.Add(1) }

func (c *counter) Snapshot() (raft.FSMSnapshot, error) { return snapshot(c.count.Load()), nil }

func (c *counter) Restore(r io.ReadCloser) error {
	var count uint64
	err := binary.Read(r, binary.BigEndian, &count)
	c.count.Store(count)
	return err
}

type snapshot uint64

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	return binary.Write(sink, binary.BigEndian, uint64(s))
}

func (snapshot) Release() {}
