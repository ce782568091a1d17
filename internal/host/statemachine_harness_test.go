package host

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// diskMachine is a Durable recorder that stores its commands on the member's disk. Apply appends to a journal without
// syncing it. So a power failure can lose any part of what was written after the last Sync.
type diskMachine struct {
	recorder
	diskState
	disk vfs.FS
	file vfs.File
	size int64 // size of the journal

	restores, syncs int
	snapshots       int  // number of snapshots taken
	wantsFull       bool // as a soleMachine, it declines metadata-only snapshots
	stateBytes      int64
	padding         int        // zero bytes after each snapshot: a large one without the CPU time of JSON
	pinned          int        // snapshots that were taken and not written
	syncErr         error      // returned by the next Sync
	wantErr         error      // returned by the next Applied
	snapshotErr     error      // returned by each Snapshot
	restoredAt      raft.Index // the index of the last RestoreAt, as a soleMachine
}

type diskState struct {
	Index    raft.Index
	Term     raft.Term
	Commands []string
}

// A journal record holds a batch, or the state from a Restore.
//
//	length u32 | crc32c u32, of the rest | diskState as JSON
const (
	machineDir  = "machine"
	journalFile = machineDir + "/journal"
)

// openDiskMachine reads the journal, up to a torn write.
func openDiskMachine(disk vfs.FS) (*diskMachine, error) {
	k := &diskMachine{disk: disk}
	err := disk.MkdirAll(machineDir)
	if err == nil {
		k.file, err = disk.Open(journalFile)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return k, nil
	}
	if err != nil {
		return nil, err
	}
	size, err := k.file.Size()
	if err != nil {
		return nil, err
	}
	b := make([]byte, size)
	if _, err := k.file.ReadAt(b, 0); err != nil && err != io.EOF {
		return nil, err
	}
	for len(b) > 8 {
		n := int(binary.LittleEndian.Uint32(b))
		if n == 0 || n > len(b)-8 || crc32.Checksum(b[8:8+n], castagnoli) != binary.LittleEndian.Uint32(b[4:]) {
			break
		}
		var added diskState
		if err := json.Unmarshal(b[8:8+n], &added); err != nil {
			return nil, err
		}
		k.take(added)
		k.size += int64(8 + n)
		b = b[8+n:]
	}
	return k, nil
}

func (k *diskMachine) take(s diskState) {
	k.Index, k.Term = s.Index, s.Term
	k.commands = append(k.commands, s.Commands...)
}

func (k *diskMachine) append(file vfs.File, s diskState) error {
	payload, err := json.Marshal(s)
	if err != nil {
		return err
	}
	b := binary.LittleEndian.AppendUint32(nil, uint32(len(payload)))
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(payload, castagnoli))
	b = append(b, payload...)
	_, err = file.WriteAt(b, k.size)
	k.size += int64(len(b))
	return err
}

func (k *diskMachine) Apply(batch []Entry) error {
	if k.file == nil {
		if err := k.reset(diskState{}); err != nil {
			return err
		}
	}
	added := diskState{}
	for i := range batch {
		e := &batch[i]
		if e.Index <= max(k.Index, added.Index) {
			return fmt.Errorf("entry %d is passed to a state machine that is at %d", e.Index, k.Index)
		}
		added.Index, added.Term = e.Index, e.Term
		added.Commands = append(added.Commands, string(e.Command))
	}
	if err := k.append(k.file, added); err != nil {
		return err
	}
	k.Index, k.Term = added.Index, added.Term
	return k.recorder.Apply(batch)
}

// reset replaces the journal with one that holds the state s. A crash may leave either journal, or none, which means
// applied index zero.
func (k *diskMachine) reset(s diskState) (err error) {
	temp := journalFile + ".new"
	if err := k.disk.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if k.file, err = k.disk.Create(temp); err != nil {
		return err
	}
	k.size = 0
	if err := k.append(k.file, s); err != nil {
		return err
	}
	return k.disk.Rename(temp, journalFile)
}

func (k *diskMachine) Snapshot() (func(io.Writer) error, error) {
	if k.snapshotErr != nil {
		return nil, k.snapshotErr
	}
	s := diskState{Index: k.Index, Term: k.Term, Commands: slices.Clone(k.commands)}
	k.pinned++
	k.snapshots++
	return func(w io.Writer) error {
		k.pinned--
		err := json.NewEncoder(w).Encode(s)
		if err == nil && k.padding > 0 {
			_, err = w.Write(make([]byte, k.padding))
		}
		return err
	}, nil
}

func (k *diskMachine) Restore(from io.Reader) error {
	k.restores++
	var s diskState
	if err := json.NewDecoder(from).Decode(&s); err != nil {
		return err
	}
	k.commands = nil
	k.take(s)
	return k.reset(s)
}

func (k *diskMachine) Features() Features { return Features{Durable: k} }

func (k *diskMachine) Applied() (raft.Index, raft.Term, error) { return k.Index, k.Term, k.wantErr }

func (k *diskMachine) Sync() error {
	k.syncs++
	if err := k.syncErr; err != nil {
		k.syncErr = nil
		return err
	}
	if k.file == nil {
		return nil
	}
	return errors.Join(k.file.Sync(), k.disk.SyncDir(machineDir))
}

// TestDiskMachineAfterCrash: after a crash, diskMachine has everything that it synced, and a prefix of the rest.
func TestDiskMachineAfterCrash(t *testing.T) {
	disk := memfs.New()
	k, err := openDiskMachine(disk)
	if err != nil {
		t.Fatal(err)
	}
	apply := func(i raft.Index) {
		if err := k.Apply([]Entry{{Index: i, Term: 1, Command: fmt.Append(nil, "c", i)}}); err != nil {
			t.Fatal(err)
		}
	}
	apply(1)
	apply(2)
	if err := k.Sync(); err != nil {
		t.Fatal(err)
	}
	apply(4)
	for _, c := range []struct {
		disk *memfs.FS
		want raft.Index
	}{
		{disk.CrashClone(memfs.CrashConfig{}), 2},
		{disk.CrashClone(memfs.CrashConfig{Probability: 1}), 4},
		{disk.KillClone(), 4},
	} {
		again, err := openDiskMachine(c.disk)
		if err != nil || again.Index != c.want || len(again.commands) != int(min(c.want, 3)) {
			t.Errorf("opened again it is at %d with %q, %v; want %d", again.Index, again.commands, err, c.want)
		}
	}
}
