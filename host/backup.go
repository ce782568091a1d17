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
	"slices"
	"time"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/encoding/uvarint"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/wire"
)

// Backup is the header of a backup. A backup is a stream from which a new cluster can bootstrap: the state of a group's
// machine after some entry, and the sessions. docs/internals/formats.md has its bytes.
type Backup struct {
	Cluster uint64       // of the member that wrote it
	Member  raft.NodeID  // that wrote it
	Group   raft.GroupID // whose state it is
	Index   raft.Index   // of the last entry that the state reflects
	Term    raft.Term    // that entry's
	Time    time.Time    // when it was asked for
	Machine string       // the application's name for its state machine
	Members raft.Configuration
	Bytes   int64 // of the state and the sessions
}

const (
	backupMagic  = "BLSb"
	backupFormat = 1
	// backupHeadMax bounds the fields of a header: a corrupt length must not allocate memory.
	backupHeadMax  = 64 << 10
	backupBlockMax = 64 << 10
	machineNameMax = 1 << 10
)

// head returns the backup's first bytes: all that comes before the state.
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

// decode takes the fields of a header off b.
func (b *Backup) decode(fields []byte) error {
	d := uvarint.Reader{Rest: fields}
	const most = 1<<64 - 1
	b.Cluster, b.Member = d.Number(most), raft.NodeID(d.Number(most))
	b.Group, b.Index, b.Term = raft.GroupID(d.Number(most)), raft.Index(d.Number(most)), raft.Term(d.Number(most))
	at := d.Number(most) // zigzag, as binary.AppendVarint has it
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

// Write writes a backup with the state and the sessions that Taking.Read returns. It sets b.Bytes.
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

// BackupReader reads the state and the sessions of a backup. They are complete, and what was written, only where Read
// returns io.EOF.
type BackupReader struct {
	Backup // Bytes counts what was read so far
	from   io.Reader
	sum    hash.Hash
	left   uint32 // of the block
	err    error
}

// ReadBackup reads a backup's header, and returns what reads the rest.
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
		r.err = r.ends(err)
	}
	return n, r.err
}

// next reads the length of the next block. After the last block it checks the sum.
func (r *BackupReader) next() error {
	var length [4]byte
	if _, err := io.ReadFull(r.from, length[:]); err != nil {
		return r.ends(err)
	}
	r.sum.Write(length[:])
	if r.left = binary.LittleEndian.Uint32(length[:]); r.left > backupBlockMax {
		return badBackup("it is corrupt after %d bytes of the state", r.Bytes)
	}
	if r.left > 0 {
		return nil
	}
	var sum [sha256.Size]byte
	if _, err := io.ReadFull(r.from, sum[:]); err != nil {
		return r.ends(err)
	}
	//mutant:false backup-checksum-ignored
	if !bytes.Equal(sum[:], r.sum.Sum(nil)) {
		return badBackup("checksum mismatch: it is corrupt")
	}
	return io.EOF
}

// ends is the error of a backup that ends too early.
func (r *BackupReader) ends(err error) error {
	return badBackup("it ends after %d bytes of the state: %w", r.Bytes, wire.NoEOF(err))
}

// Restore makes dir the data directory of a member that bootstraps from a backup: see Begin. An invalid header is
// an error before anything is changed. An invalid body leaves a directory in which no member can start.
//
// Of begins it needs what Begin needs, but for the state and its log position.
func Restore(fsys vfs.FS, dir string, begins Beginning, from io.Reader) (Backup, Identity, error) {
	r, err := ReadBackup(from)
	if err != nil {
		return Backup{}, Identity{}, err
	}
	startFrom(&begins, r.Backup, r)
	id, err := Begin(fsys, dir, begins)
	return r.Backup, id, err
}

// startFrom takes the state and its index from a backup.
func startFrom(b *Beginning, backup Backup, state io.Reader) {
	b.Index, b.Term, b.WithSessions = far(b, backup.Index), backup.Term, true
	b.State = func(w io.Writer) error {
		_, err := io.Copy(w, state)
		return err
	}
}

// RestoreGroup makes a new group that bootstraps from a backup, and with this host as its only member. It can be joined
// after that, and others can be added to it. Its id must be a new one, which no host has ever used: nothing else keeps
// it apart from the group that the backup is of. After an error there is no such group.
func (h *Host) RestoreGroup(id raft.GroupID, from io.Reader) (Backup, error) {
	r, err := ReadBackup(from)
	if err != nil {
		return Backup{}, err
	}
	if err := h.registry.claim(id); err != nil {
		return Backup{}, err
	}
	defer h.registry.giveUp(id)
	if slices.Contains(h.Stored(), id) {
		return Backup{}, errorf("%w: group %d", ErrGroupExists, datadir.PublicID(id))
	}
	self := raft.Member{ID: h.config.ID, Suffrage: raft.Voter, Incarnation: h.Identity().Incarnation}
	begins := Beginning{Group: id, Members: raft.Configuration{Members: []raft.Member{self}}, Rand: h.config.Rand}
	startFrom(&begins, r.Backup, &interruptibleReader{from: r, interrupted: h.registry.err})
	begins.Check = func(written io.Reader) error {
		_, err := io.Copy(io.Discard, &interruptibleReader{from: written, interrupted: h.registry.err})
		return err
	}
	if _, err := directory.WriteSnapshot(&begins, h.snapshots); err != nil {
		err = errors.Join(err, h.snapshots.RemoveGroup(id)) // the snapshot is there if reading it back has failed
		return r.Backup, errorf("balsa: restore group %d: %w", datadir.PublicID(id), err)
	}
	return r.Backup, nil
}

// ErrGroupExists is wrapped by the error of RestoreGroup if the data directory has data of the group.
var ErrGroupExists = errors.New("balsa: the group already exists on this host")

// farthest bounds by how much the indexes of a new cluster are ahead of a backup's. It is far below what a member that
// joins can be behind (raft.indexLeapMax).
const farthest = 1 << 37

// far returns the index at which a cluster starts if its state is that of entry i of another cluster.
//
// The other cluster went on after the backup, and gave the indexes after i to entries and sessions that the backup does
// not have. If the new cluster gave them away again, a client of the old one could take another client's session for
// its own. Its commands would be acknowledged but not applied. So the new cluster starts so far ahead that the old one
// cannot have got there: half of farthest is a week at 100,000 entries a second. For the same reason two clusters that
// bootstrap from one backup should be apart. The members of one must agree, so their cluster's id decides where it is.
func far(b *Beginning, i raft.Index) raft.Index {
	drawn := b.ClusterID
	if len(b.Members.Members) == 1 {
		drawn = b.Rand.Uint64()
	}
	return i + farthest/2 + raft.Index(drawn%(farthest/2))
}

// Backup returns, after Done of a Copy, what a backup of it says of itself.
func (t *Taking) Backup(machine string, at time.Time) (Backup, error) {
	id := t.group.host.Identity()
	members, err := raft.DecodeConfiguration(t.meta.Configuration)
	return Backup{
		Cluster: id.ClusterID, Member: id.Member, Group: t.group.id, Index: t.meta.Index, Term: t.meta.Term,
		Time: at, Machine: machine, Members: members,
	}, err
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)
