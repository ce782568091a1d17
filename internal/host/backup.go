package host

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"time"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/base/uvarint"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// Backup is the header of a backup. A backup is a stream from which a new cluster can bootstrap: a group's state
// machine and session table at one log index. docs/internals/formats.md describes the format.
type Backup struct {
	Cluster uint64       // the cluster ID of the member that wrote it
	Member  raft.NodeID  // the member that wrote it
	Group   raft.GroupID // the group that was backed up
	Index   raft.Index   // the last entry that the state reflects
	Term    raft.Term    // the term of that entry
	Time    time.Time    // when the backup was requested
	Machine string       // the application's name for its state machine
	Members raft.Configuration
	Bytes   int64 // size of the state and the session table
}

const (
	backupMagic  = "BLSb"
	backupFormat = 1
	// backupHeadMax bounds the size of a header's fields, so that a corrupt length cannot cause a huge allocation.
	backupHeadMax  = 64 << 10
	backupBlockMax = 64 << 10
	machineNameMax = 1 << 10
)

// head returns the encoded header: everything before the state.
func (b *Backup) head() []byte {
	fields := binary.AppendUvarint(nil, b.Cluster)
	fields = binary.AppendUvarint(fields, uint64(b.Member))
	fields = binary.AppendUvarint(fields, uint64(b.Group))
	fields = binary.AppendUvarint(fields, uint64(b.Index))
	fields = binary.AppendUvarint(fields, uint64(b.Term))
	fields = binary.AppendVarint(fields, b.Time.UnixNano())
	for _, text := range [][]byte{[]byte(b.Machine[:min(len(b.Machine), machineNameMax)]),
		raft.AppendConfiguration(nil, b.Members)} {
		fields = binary.AppendUvarint(fields, uint64(len(text)))
		fields = append(fields, text...)
	}
	head := append([]byte(backupMagic), backupFormat)
	head = binary.LittleEndian.AppendUint32(head, uint32(len(fields)))
	head = append(head, fields...)
	return binary.LittleEndian.AppendUint32(head, crc32.Checksum(head, castagnoli))
}

// decode parses the fields of a header into b.
func (b *Backup) decode(fields []byte) error {
	d := uvarint.Reader{Rest: fields}
	const limit = 1<<64 - 1
	b.Cluster, b.Member = d.Number(limit), raft.NodeID(d.Number(limit))
	b.Group, b.Index, b.Term = raft.GroupID(d.Number(limit)), raft.Index(d.Number(limit)), raft.Term(d.Number(limit))
	at := d.Number(limit) // zigzag-encoded by binary.AppendVarint
	b.Time = time.Unix(0, int64(at>>1)^-int64(at&1)).UTC()
	n := d.Count(1)
	b.Machine, d.Rest = string(d.Rest[:n]), d.Rest[n:]
	n = d.Count(1)
	members := d.Rest[:n]
	if d.Err == nil && len(d.Rest) > n {
		d.Fail("%d trailing bytes", len(d.Rest)-n)
	}
	if d.Err == nil && (b.Index == 0 || b.Term == 0) {
		d.Fail("index %d, term %d", b.Index, b.Term)
	}
	if d.Err == nil {
		b.Members, d.Err = raft.DecodeConfiguration(members)
	}
	return d.Err
}

// Write writes a backup with the state and the sessions that SnapshotRequest.Read returns. It sets b.Bytes.
func (b *Backup) Write(w io.Writer, state io.Reader) error {
	sum := sha256.New()
	all := io.MultiWriter(w, sum)
	if _, err := all.Write(b.head()); err != nil {
		return err
	}
	const lengthBytes = 4
	block := make([]byte, lengthBytes+backupBlockMax)
	for b.Bytes = 0; ; {
		n, err := io.ReadFull(state, block[lengthBytes:])
		if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF {
			return err
		}
		b.Bytes += int64(n)
		binary.LittleEndian.PutUint32(block, uint32(n))
		if _, err := all.Write(block[:lengthBytes+n]); err != nil {
			return err
		}
		if n == 0 {
			_, err := w.Write(sum.Sum(nil))
			return err
		}
	}
}

// ErrBadBackup is wrapped by the errors for a stream that is not a backup, is corrupt, or is truncated.
var ErrBadBackup = archive.ErrCorrupt

func badBackup(format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) { // the backup may be fine
		return errorf("balsa: reading the backup was interrupted: %w", err)
	}
	return errorf("balsa: %w: %w", ErrBadBackup, err)
}

// BackupReader reads the state and the sessions of a backup. They are complete and verified only once Read returns
// io.EOF.
type BackupReader struct {
	Backup // Bytes counts what was read so far
	from   io.Reader
	sum    hash.Hash
	left   uint32 // bytes remaining in the current block
	err    error
}

// ReadBackup reads a backup's header, and returns a reader for the rest.
func ReadBackup(from io.Reader) (*BackupReader, error) {
	r := &BackupReader{from: from, sum: sha256.New()}
	head := make([]byte, len(backupMagic)+1+4)
	if _, err := io.ReadFull(from, head); err != nil {
		return nil, badBackup("its header: %w", err)
	}
	if string(head[:len(backupMagic)]) != backupMagic {
		return nil, badBackup("it does not start with a backup header")
	}
	if f := head[len(backupMagic)]; f != backupFormat {
		return nil, badBackup("it has format %d, and this version reads %d", f, backupFormat)
	}
	n := binary.LittleEndian.Uint32(head[len(head)-4:])
	if n > backupHeadMax {
		return nil, badBackup("its header is corrupt: %d bytes", n)
	}
	rest := make([]byte, n+4)
	if _, err := io.ReadFull(from, rest); err != nil {
		return nil, badBackup("its header: %w", wire.NoEOF(err))
	}
	fields, crc := rest[:n], binary.LittleEndian.Uint32(rest[n:])
	if crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, fields) != crc {
		return nil, badBackup("its header is corrupt")
	}
	if err := r.decode(fields); err != nil {
		return nil, badBackup("its header: %w", err)
	}
	r.sum.Write(head)
	r.sum.Write(rest)
	return r, nil
}

// Read implements io.Reader.
func (r *BackupReader) Read(b []byte) (n int, err error) {
	if r.err == nil && r.left == 0 {
		r.err = r.next()
	}
	if r.err != nil {
		return 0, r.err
	}
	n, err = r.from.Read(b[:min(len(b), int(r.left))])
	r.sum.Write(b[:n])
	r.left -= uint32(n)
	r.Bytes += int64(n)
	if err != nil && (err != io.EOF || n == 0) {
		r.err = r.truncated(err)
	}
	return n, r.err
}

// next reads the length of the next block. After the last block it checks the sum.
func (r *BackupReader) next() error {
	var length [4]byte
	if _, err := io.ReadFull(r.from, length[:]); err != nil {
		return r.truncated(err)
	}
	r.sum.Write(length[:])
	r.left = binary.LittleEndian.Uint32(length[:])
	if r.left > backupBlockMax {
		return badBackup("it is corrupt after %d bytes of the state", r.Bytes)
	}
	if r.left > 0 {
		return nil
	}
	var sum [sha256.Size]byte
	if _, err := io.ReadFull(r.from, sum[:]); err != nil {
		return r.truncated(err)
	}
	//mutant:false backup-checksum-ignored
	if !bytes.Equal(sum[:], r.sum.Sum(nil)) {
		return badBackup("checksum mismatch: it is corrupt")
	}
	return io.EOF
}

// truncated returns the error for a backup that ends too early.
func (r *BackupReader) truncated(err error) error {
	return badBackup("it ends after %d bytes of the state: %w", r.Bytes, wire.NoEOF(err))
}

// Backup returns the backup header for a Copy. Call it after Done.
func (t *SnapshotRequest) Backup(machine string, at time.Time) (Backup, error) {
	id := t.group.host.Identity()
	members, err := raft.DecodeConfiguration(t.meta.Configuration)
	return Backup{
		Cluster: id.ClusterID, Member: id.Member, Group: t.group.id, Index: t.meta.Index, Term: t.meta.Term,
		Time: at, Machine: machine, Members: members,
	}, err
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)
