package etcddata

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/store/keyvalue"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Stream is a history as an etcd db file that is generated while it is written. The file starts with its own size, so
// the history is read twice: by NewStream, and by Send.
type Stream struct {
	Size int64

	head    []byte
	encoder encoder
}

// NewStream lays out the file. r must stay open until Send has returned, and ctx also cancels Send.
func NewStream(ctx context.Context, version string, r *kv.Revisions, source Source) (_ *Stream, err error) {
	r.SetContext(ctx)
	s := &Stream{encoder: encoder{version: version, source: source, history: r, each: r.Each}}
	layout := encoder{version: version, source: source, history: r, each: r.EachSize}
	s.head, s.Size, err = layout.encode(io.Discard)
	return s, err
}

// Send writes the file.
func (s *Stream) Send(out io.Writer) error {
	if _, err := out.Write(s.head); err != nil {
		return err
	}
	head, _, err := s.encoder.encode(out)
	if err == nil && !bytes.Equal(head, s.head) {
		return errors.New("the store returned different data when it was read again: use another member")
	}
	return err
}

// writeBatchBytes is about how much is written to a file at a time.
const writeBatchBytes = 2 << 20

// Write implements backup.WriteEtcd. It reads the history once, and writes the start of the file last.
func Write(path, version string, r *kv.Revisions, before func(versions int64) error) (int64, error) {
	at, err := os.Stat(path)
	if err == nil && (at.Size() > 0 || !at.Mode().IsRegular()) {
		err = fs.ErrExist
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, fmt.Errorf("backup: write %s: %w", path, err)
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return 0, fmt.Errorf("backup: write %s: %w", path, err)
	}
	e := encoder{version: version, history: r, each: r.Each}
	var out io.Writer = io.NewOffsetWriter(f, metaPages*boltPageBytes)
	if before != nil {
		out = checkedWriter{out, func() error { return before(e.versions) }}
	}
	buffer := bufio.NewWriterSize(out, writeBatchBytes)
	head, size, err := e.encode(buffer)
	if err = cmp.Or(err, buffer.Flush()); err == nil {
		_, err = f.WriteAt(head, 0)
	}
	if err = cmp.Or(err, f.Close()); err != nil {
		osfile.Remove(path)
		return 0, fmt.Errorf("backup: write %s: %w", path, err)
	}
	return size, nil
}

// checkedWriter calls check before each write.
type checkedWriter struct {
	out   io.Writer
	check func() error
}

func (w checkedWriter) Write(p []byte) (int, error) {
	if err := w.check(); err != nil {
		return 0, err
	}
	return w.out.Write(p)
}

// encoder converts a history to etcd's buckets.
type encoder struct {
	*boltWriter
	version  string
	source   Source
	history  *kv.Revisions
	each     func(visit func(*kv.Change) error) error // iterates over history
	versions int64                                    // encoded so far
}

// encode writes all but the start of the file, and returns what boltWriter.finish does.
func (w *encoder) encode(out io.Writer) (head []byte, size int64, err error) {
	w.boltWriter, w.versions = newBoltWriter(out), 0
	for _, b := range []struct {
		name string
		fill func()
	}{ // sorted by name
		{bucketAlarm, nil}, {bucketAuth, w.putAuth}, {bucketRoles, w.putRoles}, {bucketUsers, w.putUsers},
		{bucketCluster, nil}, {bucketKey, w.putKeys}, {bucketLease, w.putLeases}, {bucketMembers, nil},
		{bucketRemoved, nil}, {bucketMeta, w.putMeta},
	} {
		if b.fill != nil && w.err == nil {
			b.fill()
		}
		w.endBucket(b.name)
	}
	return w.finish()
}

func (w *encoder) putKeys() {
	var key, value []byte
	w.err = w.each(func(c *kv.Change) error {
		key = appendRevision(key[:0], c.Now.ModRevision, c.Sub)
		version := c.Now
		if version.Version == 0 {
			key, version = append(key, 't'), kv.Version{}
		}
		value = keyvalue.Append(value[:0], c.Key, &version)
		w.put(key, value)
		w.versions++
		return w.err
	})
}

func (w *encoder) putLeases() {
	all := w.history.Leases()
	slices.SortFunc(all, func(a, b kv.Lease) int { return cmp.Compare(uint64(a.ID), uint64(b.ID)) })
	for _, l := range all {
		w.put(binary.BigEndian.AppendUint64(nil, uint64(l.ID)), appendLease(nil, l))
	}
}

func (w *encoder) putMeta() {
	one := binary.BigEndian.AppendUint64(nil, 1)
	if w.source.Cluster != 0 {
		w.put([]byte(metaSource), w.source.encode())
	}
	w.put([]byte(metaConfState), []byte("{}"))
	w.put([]byte(metaIndex), one)
	if compacted := w.history.Compacted; compacted >= 0 {
		w.put([]byte(metaFinished), appendRevision(nil, compacted, 0))
		w.put([]byte(metaScheduled), appendRevision(nil, compacted, 0))
	}
	w.put([]byte(metaStorageVersion), []byte(w.version))
	w.put([]byte(metaTerm), one)
}
