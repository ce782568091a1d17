package api_test

import (
	"bytes"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

func (c *cluster) force(i int, asked bool) (done bool, logged string) {
	c.t.Helper()
	var log bytes.Buffer
	config := c.config(i)
	config.Logger = slog.New(slog.NewTextHandler(&log, nil))
	done, err := balsa.ForceNewCluster(c.t.Context(), config, asked)
	if err != nil {
		c.t.Fatal(err)
	}
	return done, log.String()
}

// TestForceNewCluster: two of three members are lost, and the third continues alone, with its original Config. Two new
// members join. Then the old ones, which were only unreachable, return: they are no longer members.
func TestForceNewCluster(t *testing.T) {
	long.Test(t)
	c := newCluster(t, 3)
	for k := 1; k <= 10; k++ {
		c.add(k%3, k)
	}
	old := c.nodes[0].Status().Cluster
	c.stop(1)
	c.stop(2)
	c.stop(0)
	done, logged := c.force(0, true)
	for _, part := range []string{"data directory of member 1", "Its last entry has term", "The other members are 2 (",
		"forced a new cluster"} {
		if !strings.Contains(logged, part) {
			t.Errorf("the log does not say %q:\n%s", part, logged)
		}
	}
	if !done {
		t.Fatal("the member does not go on alone")
	}
	c.start(0)
	if got := c.read(0); got != 55 {
		t.Fatalf("it goes on with %d, want 55", got)
	}
	fresh := c.nodes[0].Status().Cluster
	if fresh == old {
		t.Fatalf("the new cluster has the old one's id, %x", old)
	}

	four, five := c.newMember(), balsa.Member{ID: 5, Address: loopback.Address(t)}
	c.join(four)
	c.join(five)
	c.mustChange(0, c.members[0], four, five)
	c.start(1)
	c.start(2)
	if got := c.add(3, 100); got != 155 {
		t.Errorf("the new cluster's sum is %d, want 155", got)
	}
	if got := c.add(1, 1); got != 56 {
		t.Errorf("the old cluster's sum is %d, want 56", got)
	}

	// The flag was left in a unit file, so the next start requests a new cluster again.
	c.stop(0)
	if done, logged := c.force(0, true); done || !strings.Contains(logged, "ignored the request to force") {
		t.Errorf("a restart makes another new cluster: %v\n%s", done, logged)
	}
	c.start(0)
	if got := c.read(0); got != 155 {
		t.Errorf("after a restart the sum is %d, want 155", got)
	}
	for i, want := range map[int]uint64{0: fresh, 1: old, 2: old, 3: fresh, 4: fresh} {
		if s := c.nodes[i].Status(); s.Cluster != want || len(s.Members) != 3 {
			t.Errorf("member %d is of cluster %x with %d members, want %x with 3", i+1, s.Cluster, len(s.Members), want)
		}
	}

	// One start without the flag re-arms it for the next disaster.
	for i := range c.nodes {
		c.stop(i)
	}
	c.force(0, false)
	c.start(0)
	c.stop(0)
	if done, _ := c.force(0, true); !done {
		t.Error("the second disaster has no way back")
	}
	c.start(0)
	if got := c.read(0); got != 155 {
		t.Errorf("after the second disaster the sum is %d, want 155", got)
	}
}

// TestForceNewClusterIsRejected: the call is rejected if it would be harmful or pointless.
// TestForceNewClusterAgain: with two voters, a repeated request acts once the other member is gone, unless it is
// known to have gone on as another cluster.
func TestForceNewClusterAgain(t *testing.T) {
	t.Parallel()
	for _, isOtherForced := range []bool{false, true} {
		c := newCluster(t, 1)
		c.add(0, 1)
		c.stop(0)
		c.force(0, true)
		c.start(0)
		second := c.newMember()
		c.join(second)
		c.mustChange(0, c.members[0], second)
		c.add(1, 2)
		c.stop(0)
		c.stop(1)
		if done, _ := c.force(0, true); done {
			t.Fatal("an application's directory is forced again")
		}
		dir := c.config(0).Dir // a server leaves it like this
		if err := errors.Join(datadir.MarkOriginal(vfs.OS(), dir), datadir.RemoveForced(vfs.OS(), dir)); err != nil {
			t.Fatal(err)
		}
		if datadir.ProvenanceOf(vfs.OS(), dir) != datadir.IsOriginal {
			t.Skip("this system cannot tell a directory from its copy")
		}
		if isOtherForced {
			c.changes = append(c.changes, func(config *balsa.Config) {
				if config.ID == second.ID {
					config.Members, config.Listen = nil, second.Address
				}
			})
			c.force(1, true)
			c.start(1)
			if done, _ := c.force(0, true); done {
				t.Fatal("there are two running clusters")
			}
			c.stop(1)
		}
		if done, logged := c.force(0, true); done == isOtherForced {
			t.Fatalf("the other member was forced: %v; this one: %v\n%s", isOtherForced, done, logged)
		}
		if !isOtherForced {
			c.start(0)
			if got := c.read(0); got != 3 {
				t.Errorf("the sum is %d, want 3", got)
			}
		}
	}
}

func TestForceNewClusterIsRejected(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.add(0, 1)
	if _, err := balsa.ForceNewCluster(t.Context(), c.config(0), true); !errors.Is(err, balsa.ErrLocked) {
		t.Errorf("while the member runs: %v", err)
	}
	c.stop(0)
	before := c.folder(0)
	if _, err := balsa.ForceNewCluster(t.Context(), c.config(0), true); err == nil ||
		!strings.Contains(err.Error(), "they are a quorum: start this member normally") {
		t.Errorf("while the others are well: %v", err)
	}
	if after := c.folder(0); after.String() != before.String() {
		t.Errorf("the directory changed from\n%v\nto\n%v", before, after)
	}
	c.start(0)
	c.add(0, 1)

	config := c.config(0)
	config.Dir = t.TempDir()
	if _, err := balsa.ForceNewCluster(t.Context(), config, true); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("empty directory: %v", err)
	}
	if files, _ := os.ReadDir(config.Dir); len(files) > 0 {
		t.Errorf("files were created in the empty directory: %v", files)
	}
	if done, err := balsa.ForceNewCluster(t.Context(), config, false); done || err != nil {
		t.Errorf("not requested, empty directory: %v, %v", done, err)
	}
	c.stop(1)
	config = c.config(1)
	config.ID = 3
	if _, err := balsa.ForceNewCluster(t.Context(), config, true); err == nil ||
		!strings.Contains(err.Error(), "belongs to member 2, not to 3") {
		t.Errorf("another member's directory: %v", err)
	}
}

func (c *cluster) folder(i int) balsa.DataDirInfo {
	c.t.Helper()
	f, err := balsa.InspectDataDir(c.config(i))
	if err != nil {
		c.t.Fatal(err)
	}
	return f
}

// TestReadDataDir: an operator can compare the survivors before choosing one of them.
func TestReadDataDir(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	start := time.Now()
	c.add(0, 1)
	if _, err := balsa.InspectDataDir(c.config(0)); !errors.Is(err, balsa.ErrLocked) {
		t.Errorf("while the member runs: %v", err)
	}
	c.read(2)
	c.stop(2)
	term := c.nodes[0].Status().Term // after the write, an election may start a term that has no entry
	c.add(0, 2)
	status := c.nodes[0].Status()
	c.stop(0)
	c.stop(1)
	f, late := c.folder(0), c.folder(2)
	if f.Cluster != status.Cluster || f.Member != 1 || len(f.Members) != 3 ||
		f.Members[1].Address != c.members[1].Address {
		t.Errorf("got %+v, want member 1 of %+v", f, status)
	}
	if f.LastIndex < status.LastIndex || f.LastTerm < term {
		t.Errorf("the last entry is %d of term %d, want %d of term %d",
			f.LastIndex, f.LastTerm, status.LastIndex, term)
	}
	if late.LastTerm > f.LastTerm || late.LastTerm == f.LastTerm && late.LastIndex >= f.LastIndex {
		t.Errorf("the member that stopped earlier has more: %v\n%v", late, f)
	}
	if age := f.Written.Sub(start); age < -time.Minute || age > 10*time.Minute {
		t.Errorf("last written at %v, but the test started at %v", f.Written, start)
	}
	moved := c.config(0)
	moved.Dir = filepath.Join(t.TempDir(), "member[1]") // as a pattern it would not match itself
	if err := os.Rename(c.config(0).Dir, moved.Dir); err != nil {
		t.Fatal(err)
	}
	if got, err := balsa.InspectDataDir(moved); err != nil || got.Written.IsZero() {
		t.Errorf("in %s: last written at %v: %v", moved.Dir, got.Written, err)
	}
	if _, err := balsa.InspectDataDir(balsa.Config{Dir: t.TempDir()}); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("empty directory: %v", err)
	}
}

// TestFolderString: the description says which entries are known to be committed.
func TestFolderString(t *testing.T) {
	f := balsa.DataDirInfo{Dir: "d", Cluster: 0xabc, Member: 1, LastTerm: 3, LastIndex: 70,
		Members: []balsa.Member{{ID: 1}, {ID: 0x1f, Address: "a:1"}}}
	for _, test := range []struct {
		snapshot balsa.Index
		want     string
	}{
		{0, "There is no snapshot. The directory does not record which of the 70 entries in the log are committed"},
		{50, "The entries up to index 50, term 2 are committed: they are in the newest snapshot. " +
			"The directory does not record which of the 20 entries after it"},
		{70, "All entries are committed"},
	} {
		if f.SnapshotIndex = test.snapshot; f.SnapshotIndex > 0 {
			f.SnapshotTerm = 2
		}
		for _, want := range []string{test.want, "member 1 of cluster abc", "term 3 and index 70",
			"The other members are 1f (a:1).", "are lost"} {
			if !strings.Contains(f.String(), want) {
				t.Errorf("%q is not in\n%v", want, f)
			}
		}
	}
	f.SnapshotIndex, f.StateElsewhere = 50, true
	if want := "Their state is not in the snapshots"; !strings.Contains(f.String(), want) {
		t.Errorf("%q is not in\n%v", want, f)
	}
	if empty := (balsa.DataDirInfo{Dir: "d", Member: 1}).String(); !strings.Contains(empty, "There is nothing in it") ||
		strings.Contains(empty, "force a new cluster") {
		t.Errorf("an empty log: %s", empty)
	}
}
