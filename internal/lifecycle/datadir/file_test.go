package datadir

import (
	"path"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestEpochs: whatever the clock says, and whenever a start ends, no start has the epoch of an earlier start or of
// that start's requests.
func TestEpochs(t *testing.T) {
	fs := memfs.New()
	if err := fs.MkdirAll("data"); err != nil {
		t.Fatal(err)
	}
	last := uint64(0)
	for _, clock := range []uint64{5, 1 << 60, 1 << 60, 0, 1, 1<<60 + 10*EpochStep, 7} {
		for n := 1; ; n++ {
			fault := &memfs.Fault{N: n, Err: memfs.ErrCrashed, Final: true}
			crashed := fs.KillClone()
			crashed.SetHook(fault.Hook)
			epoch, err := NextEpoch(crashed, "data", clock)
			if err == nil && epoch < last+EpochStep && last > 0 {
				t.Fatalf("epoch %d follows %d", epoch, last)
			}
			fs = crashed.CrashClone(memfs.CrashConfig{Probability: float64(n % 2)})
			if err == nil {
				last = epoch
			}
			if !fault.Fired() {
				break
			}
		}
	}
}

// TestPromiseFile: an unreadable file keeps the member from starting, because it could violate a leader's lease.
func TestPromiseFile(t *testing.T) {
	fs := memfs.New()
	if err := fs.MkdirAll("data"); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ promise, want time.Duration }{{0, 0}, {5, 5}, {3, 5}, {0, 5}, {7, 7}} {
		got, err := LongestPromise(fs, "data", step.promise)
		if err != nil || got != step.want {
			t.Errorf("with %d: %d, %v, want %d", step.promise, got, err, step.want)
		}
	}
	if err := promiseFile.Unmirror(fs, "data"); err != nil {
		t.Fatal(err)
	}
	five := string(promiseFile.Encode(u64(5)))
	for _, corrupt := range []string{
		"", "BALSAPR1", five + "x", strings.Replace(five, "\x05", "\x06", 1), strings.Replace(five, "PR1", "PR2", 1),
		string(promiseFile.Encode(u64(1<<64 - 1))),
	} {
		if err := WriteFile(fs, "data/"+promiseFile.Name, strings.NewReader(corrupt)); err != nil {
			t.Fatal(err)
		}
		d, err := LongestPromise(fs, "data", 5)
		if err == nil || !strings.Contains(err.Error(), path.Join("data", promiseFile.Name)) {
			t.Errorf("%x: %v, %v", corrupt, d, err)
		}
	}
}

func FuzzSmallFiles(f *testing.F) {
	f.Add(identityFile.Encode(Identity{ClusterID: 1, Member: 2, Incarnation: 3}.body()))
	f.Add([]byte(identityFile.Magic))
	f.Add(epochFile.Encode(u64(4)))
	f.Fuzz(func(t *testing.T, b []byte) {
		if epoch, err := epochFile.decode(b); err == nil && string(epochFile.Encode(epoch)) != string(b) {
			t.Errorf("%x is read as epoch %x", b, epoch)
		}
		if id, err := decodeIdentity(b); err == nil && string(identityFile.Encode(id.body())) != string(b) {
			t.Errorf("%x is read as %v", b, id)
		}
	})
}
