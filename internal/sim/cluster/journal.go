package cluster

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"maps"
	"slices"

	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

const (
	journalDir  = "machine"
	JournalFile = journalDir + "/journal"
)

// Journal is the file in which a register persists its state, to implement host.Durable. Registers have one in one run
// in four. A crash may tear its tail.
//
// Each batch of commands appends a record. A restored snapshot starts another file. A record is
//
//	length u32 | crc32c u32 | index, term u64 | hash of all commands u64 | for each register: value u64, key u8
//
// where index and term are those of the last command. The CRC covers the rest of the record, and is chained from the
// previous record.
type Journal struct {
	M    *Member
	fs   vfs.FS
	file vfs.File // nil until the file exists
	end  int64
	crc  uint32

	opened   bool
	restored bool       // since the process started, and since the file was last corrupted
	Synced   raft.Index // the last command that would survive a crash
	Last     raft.Index // the last command in the journal
	Term     raft.Term  // of Last
}

const (
	journalHeaderBytes = 8  // length and crc
	journalStateBytes  = 24 // index, term and hash
)

var journalTable = crc32.MakeTable(crc32.Castagnoli)

// Keeps reports whether the register has a journal.
func (r *Register) Keeps() bool { return r.Journal != nil }

// start opens the journal, and returns the index and term of the last recovered command. The hooks check that nothing
// that was synced is missing.
func (j *Journal) start(r *Register) (raft.Index, raft.Term, error) {
	if err := j.open(r); err != nil {
		return 0, 0, err
	}
	for _, f := range j.M.W.Hooks.Resumes {
		f(j)
	}
	return j.Last, j.Term, nil
}

// open replays the journal's intact records into the register, and truncates the rest.
func (j *Journal) open(r *Register) error {
	j.opened = true
	err := j.fs.MkdirAll(journalDir)
	if err == nil {
		j.file, err = j.fs.Open(JournalFile)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	size, err := j.file.Size()
	if err != nil {
		return err
	}
	b := make([]byte, size)
	if size > 0 {
		if _, err := j.file.ReadAt(b, 0); err != nil {
			return err
		}
	}
	for j.replayRecord(r, b) {
	}
	j.M.W.ReachIf(record.KeptTorn, j.end < size && !j.M.Disk.RottenJournal)
	if j.end < size {
		return j.file.Truncate(j.end)
	}
	return nil
}

// replayRecord applies the file's next record to the register. It reports whether there was an intact one.
func (j *Journal) replayRecord(r *Register, file []byte) bool {
	b := file[j.end:]
	if len(b) < journalHeaderBytes {
		return false
	}
	n := int(binary.LittleEndian.Uint32(b))
	if n < journalStateBytes || n > len(b)-journalHeaderBytes {
		return false
	}
	crc := crc32.Update(j.crc, journalTable, b[journalHeaderBytes:journalHeaderBytes+n])
	if crc != binary.LittleEndian.Uint32(b[4:]) {
		return false
	}
	b = b[journalHeaderBytes : journalHeaderBytes+n]
	j.Last, j.Term = raft.Index(binary.LittleEndian.Uint64(b)), raft.Term(binary.LittleEndian.Uint64(b[8:]))
	r.Applied, r.State = j.Last, binary.LittleEndian.Uint64(b[16:])
	for b = b[journalStateBytes:]; len(b) >= CommandBytes; b = b[CommandBytes:] {
		r.Values[int(b[8])] = binary.LittleEndian.Uint64(b)
	}
	j.end, j.crc = j.end+int64(journalHeaderBytes+n), crc
	return true
}

// recordBatch appends the keys that a batch changed to the journal.
func (j *Journal) recordBatch(r *Register, t raft.Term, keys []int) (err error) {
	if j.file == nil {
		if j.file, err = j.fs.Create(JournalFile); err != nil {
			return err
		}
	}
	slices.Sort(keys)
	return j.append(r, t, slices.Compact(keys))
}

// append adds a record with the register's position and the values of keys.
func (j *Journal) append(r *Register, t raft.Term, keys []int) error {
	b := make([]byte, journalHeaderBytes, journalHeaderBytes+journalStateBytes+len(keys)*CommandBytes)
	b = binary.LittleEndian.AppendUint64(b, uint64(r.Applied))
	b = binary.LittleEndian.AppendUint64(b, uint64(t))
	b = binary.LittleEndian.AppendUint64(b, r.State)
	for _, key := range keys {
		b = append(binary.LittleEndian.AppendUint64(b, r.Values[key]), byte(key))
	}
	crc := crc32.Update(j.crc, journalTable, b[journalHeaderBytes:])
	binary.LittleEndian.PutUint32(b, uint32(len(b)-journalHeaderBytes))
	binary.LittleEndian.PutUint32(b[4:], crc)
	if _, err := j.file.WriteAt(b, j.end); err != nil {
		return err
	}
	j.end, j.crc, j.Last, j.Term = j.end+int64(len(b)), crc, r.Applied, t
	return nil
}

// reset replaces the journal with a restored state. A crash may leave the old journal, the new one (possibly
// truncated), or none. With none, the register starts empty.
func (j *Journal) reset(r *Register, t raft.Term) error {
	const temp = JournalFile + ".new"
	if err := j.fs.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	file, err := j.fs.Create(temp)
	if err != nil {
		return err
	}
	j.file, j.end, j.crc, j.Synced, j.restored = file, 0, 0, 0, true
	if err := j.append(r, t, slices.Sorted(maps.Keys(r.Values))); err != nil {
		return err
	}
	return j.fs.Rename(temp, JournalFile)
}

func (j *Journal) sync() error {
	at := j.Last
	if j.file == nil {
		return nil
	}
	if err := errors.Join(j.file.Sync(), j.fs.SyncDir(journalDir)); err != nil {
		// The next process may read data from the page cache that is not on disk, and no later sync will write it.
		j.M.Disk.JournalHadRot = true
		return err
	}
	j.Synced = max(j.Synced, at)
	j.M.Disk.Keeps = j.Synced
	j.M.Disk.JournalHadRot = j.M.Disk.JournalHadRot && !j.restored
	return nil
}

// NoteJournalRot records that the journal was corrupted. Only a later restore repairs that.
func (m *Member) NoteJournalRot() {
	m.Disk.RottenJournal, m.Disk.JournalHadRot = true, true
	if m.Machine != nil && m.Machine.Keeps() {
		m.Machine.Journal.restored = false
	}
}
