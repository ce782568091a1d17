package host

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/host/sender"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// filesMachine is a soleMachine with checkpoints. Their files are the parts of its snapshot, each with a checksum.
type filesMachine struct {
	soleMachine
	format          uint64
	taken, restored int // checkpoints, over all starts
	open            []*testCheckpoint
	takeErr         error
	spaceErr        error
	compressor      checkpoint.Compressor
}

func (k *filesMachine) Features() Features {
	return Features{Durable: k, KeepsAlone: k.KeepsAlone, RestoreAt: k.RestoreAt, Checkpoints: k}
}

func (k *filesMachine) CheckpointFormat() uint64 { return k.format }
func (k *filesMachine) CheckSpace(int64) error   { return k.spaceErr }

func (k *filesMachine) Compressor() checkpoint.Compressor { return k.compressor }

func (k *filesMachine) Checkpoint() (checkpoint.Checkpoint, error) {
	if k.takeErr != nil {
		return nil, k.takeErr
	}
	var state bytes.Buffer
	write, _ := k.Snapshot()
	err := write(&state)
	k.snapshots--
	k.taken++
	c := &testCheckpoint{of: k, content: map[string][]byte{}}
	for i := range 4 {
		name, b := fmt.Sprint("file", i), bytes.Clone(state.Next(state.Len()/(4-i)))
		c.content[name] = binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
		c.files = append(c.files, checkpoint.File{Name: name, Size: int64(len(b) + 4)})
	}
	k.open = append(k.open, c)
	return c, err
}

func (k *filesMachine) VerifyFile(f checkpoint.File, content io.ReaderAt) error {
	b, err := io.ReadAll(io.NewSectionReader(content, 0, f.Size))
	if n := len(b) - 4; err == nil && crc32.Checksum(b[:n], castagnoli) != binary.LittleEndian.Uint32(b[n:]) {
		return errors.New("checksum mismatch")
	}
	return err
}

func (k *filesMachine) RestoreAt(r io.Reader, i raft.Index, t raft.Term) error {
	files, ok := r.(*checkpoint.Received)
	if !ok {
		return k.soleMachine.RestoreAt(r, i, t)
	}
	var state bytes.Buffer
	for i, f := range files.Files {
		content, err := files.Open(i)
		if err != nil {
			return err
		}
		_, err = state.ReadFrom(io.NewSectionReader(content, 0, f.Size-4))
		if err := errors.Join(err, content.Close()); err != nil {
			return err
		}
	}
	k.restored++
	return k.soleMachine.RestoreAt(&state, i, t)
}

type testCheckpoint struct {
	of      *filesMachine
	files   []checkpoint.File
	content map[string][]byte
	err     error
}

func (c *testCheckpoint) Files() []checkpoint.File { return c.files }
func (c *testCheckpoint) Err() error               { return c.err }

func (c *testCheckpoint) Verify(f checkpoint.File) error {
	return c.of.VerifyFile(f, bytes.NewReader(c.content[f.Name]))
}

func (c *testCheckpoint) Open(f checkpoint.File) (checkpoint.Content, error) {
	return struct {
		io.ReaderAt
		io.Closer
	}{bytes.NewReader(c.content[f.Name]), io.NopCloser(nil)}, nil
}

func (c *testCheckpoint) Close() {
	c.of.open = slices.DeleteFunc(c.of.open, func(o *testCheckpoint) bool { return o == c })
	c.content = nil
}

// checkpointCommands is how many commands lagBehind proposes.
const checkpointCommands = 60

// lagBehind returns a cluster with checkpoints, whose third member is down and will need a snapshot.
func lagBehind(t *testing.T) (c *cluster, leader, away *member) {
	c = newSoleCluster(t, 3)
	for _, m := range c.members {
		m.files = &filesMachine{format: 1}
	}
	leader, away = c.startAll().elect(1), c.member(3)
	c.fill(leader, 0, 5)
	away.kill()
	c.fill(leader, 5, checkpointCommands-5)
	return c, leader, away
}

// receivedFiles returns the files of checkpoints on a member's disk.
func (m *member) receivedFiles() []string {
	names, _ := m.fs.KillClone().List("data/snapshots")
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, "ckpt-") })
}

// stepUntil runs the cluster one message at a time, until done returns true. edit may change each chunk in flight.
func (c *cluster) stepUntil(done func() bool, edit func(*raft.InstallSnapshot)) {
	c.t.Helper()
	for range 100_000 {
		if done() {
			return
		}
		for _, m := range c.members {
			if m.host != nil && len(c.network) == 0 {
				m.tick()
			}
		}
		for _, m := range c.members {
			m.work()
		}
		if len(c.network) == 0 {
			continue
		}
		l := c.network[0]
		c.network = c.network[1:]
		if chunk, ok := l.message(c.t).(raft.InstallSnapshot); ok && edit != nil && len(chunk.Data) > 0 {
			edit(&chunk)
			l.bytes = packetBytes(chunk)
		}
		c.deliver(l)
	}
	c.t.Fatal("timed out")
}

func (m *member) hasFiles(n int) func() bool {
	return func() bool { return len(m.receivedFiles()) >= n }
}

func (m *member) caughtUp() bool { return len(m.machine.commands) == checkpointCommands }

// expectCheckpointed checks that a member has caught up from a checkpoint, and that its files are removed.
func (c *cluster) expectCheckpointed(m *member) {
	c.t.Helper()
	c.stepUntil(m.caughtUp, nil)
	c.pass(10)
	c.expectNumbered(checkpointCommands)
	if m.files.restored == 0 || len(m.receivedFiles()) > 0 {
		c.t.Errorf("n%d has restored %d checkpoints, and has the files %v", m.id, m.files.restored, m.receivedFiles())
	}
	for _, m := range c.members {
		expect(c.t, "full snapshots", m.durable.snapshots, 0)
	}
}

// TestCheckpoint: a lagging member gets files and the session table, and afterwards starts like any other.
func TestCheckpoint(t *testing.T) {
	c, leader, away := lagBehind(t)
	version := &Proposal{}
	version.SetCommandVersion(1)
	if err := leader.group.Propose(version); err != nil {
		t.Fatal(err)
	}
	c.settle()
	away.start()
	c.expectCheckpointed(away)
	away.expectSmall(true)
	expect(t, "checkpoints taken", leader.files.taken, 1)
	expect(t, "checkpoints still open", len(leader.files.open), 0)
	if !bytes.Equal(away.group.onApplier().sessions.Pin().Encode(), leader.group.onApplier().sessions.Pin().Encode()) {
		t.Error("the session tables differ")
	}
	away.cutPower()
	away.start()
	away.expectRestores(0)
	c.fill(leader, checkpointCommands, 30)
	c.pass(50)
	c.expectNumbered(checkpointCommands + 30)
}

// TestCheckpointFallsBack: a member gets a full snapshot if either side cannot use a checkpoint.
func TestCheckpointFallsBack(t *testing.T) {
	for name, prepare := range map[string]func(leader, away *member){
		"the receiver has no files":      func(_, away *member) { away.files = nil },
		"the receiver has other files":   func(_, away *member) { away.files.format = 2 },
		"the checkpoint fails":           func(leader, _ *member) { leader.files.takeErr = syscall.EIO },
		"the cluster may be rolled back": func(leader, _ *member) { leader.durable.wantsFull = true },
	} {
		t.Run(name, func(t *testing.T) {
			c, leader, away := lagBehind(t)
			prepare(leader, away)
			away.start()
			c.pass(100)
			c.expectNumbered(checkpointCommands)
			away.expectSmall(false)
			expect(t, "checkpoints taken", leader.files.taken, 0)
		})
	}
}

// TestCheckpointAfterDowngrade: the receiver is restarted without checkpoints in the middle of a transfer.
func TestCheckpointAfterDowngrade(t *testing.T) {
	c, _, away := lagBehind(t)
	away.start()
	c.stepUntil(away.hasFiles(3), nil)
	away.kill()
	away.files = nil
	away.start()
	c.stepUntil(away.caughtUp, nil)
	c.expectNumbered(checkpointCommands)
	expect(t, "files left", len(away.receivedFiles()), 0)
}

// TestCheckpointCrashesAnywhere: the receiver loses power before any disk operation. It always starts, never without
// its state, and catches up.
func TestCheckpointCrashesAnywhere(t *testing.T) {
	long.Sweep(t)
	stride := 1
	if raced {
		stride = 7
	}
	for _, walIsSlow := range []bool{false, true} {
		for n, fired := 1, true; fired; n += stride {
			c, leader, away := lagBehind(t)
			away.start()
			away.stalled[PartWriter] = walIsSlow
			var disks []*memfs.FS
			count := 0
			away.fs.SetHook(func(memfs.Op, string) error {
				if count++; count == n {
					disks = clones(away.fs, uint64(n))
				}
				return nil
			})
			c.stepUntil(func() bool { return away.hasSnapshotOf(leader) }, nil)
			c.pass(5)
			away.stalled[PartWriter] = false
			c.stepUntil(away.caughtUp, nil)
			c.pass(5)
			away.fs.SetHook(nil)
			if fired = disks != nil; !fired {
				disks = clones(away.fs, uint64(n))
			}
			for k, disk := range disks {
				away.close()
				away.fs = disk
				if away.start(); away.group.Status().LacksState {
					t.Fatalf("crash before operation %d, disk %d: the state is lost", n, k)
				}
				if newest, _, _ := away.host.snapshots.Latest(testGroup); newest.Index > 20 && !away.caughtUp() {
					t.Fatalf("crash before operation %d, disk %d: it has the snapshot, and not its state", n, k)
				}
			}
			away.close()
			away.fs = disks[n/stride%len(disks)].KillClone()
			away.start()
			c.stepUntil(away.caughtUp, nil)
			c.expectNumbered(checkpointCommands)
		}
	}
}

// TestCheckpointDiskErrors: each operation on the received files fails once, and the transfer still succeeds.
func TestCheckpointDiskErrors(t *testing.T) {
	long.Sweep(t)
	for n := 1; ; n++ {
		c, _, away := lagBehind(t)
		away.start()
		away.stalled[PartApplier] = true // a failed restore stops the member
		fault := &memfs.Fault{N: n, Err: syscall.ENOSPC, Match: func(_ memfs.Op, name string) bool {
			return strings.HasPrefix(name, "data/snapshots")
		}}
		away.fs.SetHook(fault.Hook)
		c.stepUntil(func() bool { return away.first() > 20 }, nil)
		away.fs.SetHook(nil)
		away.stalled[PartApplier] = false
		c.expectCheckpointed(away)
		if !fault.Fired() || t.Failed() {
			return
		}
	}
}

// TestCheckpointResumes: a restarted receiver keeps its complete files.
func TestCheckpointResumes(t *testing.T) {
	c, leader, away := lagBehind(t)
	away.start()
	c.stepUntil(away.hasFiles(4), nil) // the header, two files and a part
	away.kill()
	away.start()
	created := 0
	away.fs.SetHook(func(op memfs.Op, name string) error {
		if op == memfs.OpRename && strings.Contains(name, "ckpt-") {
			created++
		}
		return nil
	})
	c.expectCheckpointed(away)
	expect(t, "files received after the restart", created, 2)
	expect(t, "checkpoints taken", leader.files.taken, 1)
}

// TestCheckpointOfNextLeader: the files of one leader are replaced by those of the next.
func TestCheckpointOfNextLeader(t *testing.T) {
	c, _, away := lagBehind(t)
	away.start()
	c.stepUntil(away.hasFiles(3), nil)
	away.stalled[PartReceiver] = true
	c.depose(1, 2)
	away.stalled[PartReceiver] = false
	first := away.receivedFiles()[0]
	c.stepUntil(func() bool { return !slices.Contains(away.receivedFiles(), first) }, nil)
	expect(t, "restores before the old files were removed", away.files.restored, 0)
	c.expectCheckpointed(away)
	c.member(1).now += sender.OutgoingTimeout
	c.pass(1)
	expect(t, "checkpoints that the old leader keeps", len(c.member(1).files.open), 0)
}

// TestCheckpointCorruptInFlight: a bit of any chunk flips.
func TestCheckpointCorruptInFlight(t *testing.T) {
	long.Sweep(t)
	for _, compressor := range []checkpoint.Compressor{nil, &dictionary{}} {
		for n, fired := 0, true; fired; n++ {
			c, leader, away := lagBehind(t)
			leader.files.compressor, away.files.compressor = compressor, compressor
			away.start()
			count := 0
			c.stepUntil(away.caughtUp, func(chunk *raft.InstallSnapshot) {
				if count++; count == n+1 {
					chunk.Data[n*7%len(chunk.Data)] ^= 1
				}
			})
			fired = count > n
			c.expectCheckpointed(away)
		}
	}
}

// TestCheckpointIsReplaced: the sender drops a checkpoint that is corrupt, or that takes too much disk space.
func TestCheckpointIsReplaced(t *testing.T) {
	for name, harm := range map[string]func(*testCheckpoint){
		"corrupt":   func(c *testCheckpoint) { c.content["file3"][9] ^= 1 },
		"disk full": func(c *testCheckpoint) { c.err = syscall.ENOSPC },
	} {
		t.Run(name, func(t *testing.T) {
			c, leader, away := lagBehind(t)
			away.start()
			c.stepUntil(away.hasFiles(1), nil)
			harm(leader.files.open[0])
			leader.now += sender.PaceInterval
			c.expectCheckpointed(away)
			expect(t, "checkpoints taken", leader.files.taken, 2)
			expect(t, "checkpoints still open", len(leader.files.open), 0)
		})
	}
}

// TestCheckpointWaitsForSpace: a receiver without space stores nothing, and is not flooded.
func TestCheckpointWaitsForSpace(t *testing.T) {
	c, leader, away := lagBehind(t)
	away.files.spaceErr = syscall.ENOSPC
	away.start()
	chunks, until := 0, leader.now+5*time.Second
	c.stepUntil(func() bool { return leader.now > until }, func(*raft.InstallSnapshot) { chunks++ })
	if chunks > 100 || len(away.receivedFiles()) > 0 {
		t.Errorf("%d chunks were sent, and it has the files %v", chunks, away.receivedFiles())
	}
	away.files.spaceErr = nil
	c.expectCheckpointed(away)
}

// TestRejectedCheckpointIsRetaken: the leader's files may have shrunk since, as they do some time after a compaction.
// The receiver would otherwise reject the same checkpoint for ever, which also keeps its files on the leader's disk.
func TestRejectedCheckpointIsRetaken(t *testing.T) {
	c, leader, away := lagBehind(t)
	away.files.spaceErr = syscall.ENOSPC
	away.start()
	c.stepUntil(func() bool { return leader.files.taken == 2 }, nil)
	expect(t, "checkpoints that the leader keeps", len(leader.files.open), 1)
	away.files.spaceErr = nil
	c.expectCheckpointed(away)
}

// TestCheckpointRestoresLostState: a member that has lost its state gets a checkpoint, also of the entry of its own
// snapshot.
func TestCheckpointRestoresLostState(t *testing.T) {
	c, leader, lost := lagBehind(t)
	lost.start()
	c.expectCheckpointed(lost)
	own, _, _ := lost.host.snapshots.Latest(testGroup)
	expect(t, "its snapshot", own.Index, leader.group.AppliedIndex())
	lost.kill()
	if err := (&diskMachine{disk: lost.fs}).reset(diskState{}); err != nil {
		t.Fatal(err)
	}
	lost.start()
	expect(t, "lacks state", lost.group.Status().LacksState, true)
	c.expectCheckpointed(lost)
	lost.cutPower()
	lost.start()
	expect(t, "lacks state", lost.group.Status().LacksState, false)
	lost.expectRestores(0)
}

// TestLoadDataDirWithCheckpoint: the directory of a member that stopped before its restore has the whole state.
func TestLoadDataDirWithCheckpoint(t *testing.T) {
	c, _, away := lagBehind(t)
	away.start()
	away.stalled[PartApplier] = true
	c.stepUntil(func() bool { return away.first() > 20 }, nil)
	away.kill()
	k := &filesMachine{soleMachine: soleMachine{&diskMachine{disk: away.fs}}}
	if _, err := LoadDataDir(away.fs, "data", testGroup, k, nil); err != nil || len(k.commands) != checkpointCommands {
		t.Errorf("loaded %d commands: %v", len(k.commands), err)
	}
}
