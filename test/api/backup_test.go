package api_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
)

// backup takes a backup on member i.
func (c *cluster) backup(i int, level balsa.ReadConsistency) ([]byte, balsa.Backup) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), waitMax)
	defer cancel()
	var out bytes.Buffer
	b, err := c.nodes[i].Backup(ctx, &out, level)
	if err != nil {
		c.t.Fatalf("member %d: %v", i, err)
	}
	return out.Bytes(), b
}

func (c *cluster) mustRestore(i int, backup []byte) {
	c.t.Helper()
	if _, err := balsa.Restore(c.config(i), bytes.NewReader(backup)); err != nil {
		c.t.Fatal(err)
	}
}

// TestBackup: a member writes a backup under write load. A new cluster is restored from it on one server, others join
// and receive the state, and a client resumes its session.
func TestBackup(t *testing.T) {
	old := newCluster(t, 3)
	session := old.session(0)
	ticket, err := session.NewRequest(5)
	state := session.State()
	old.expectResult(ticketOf(t, ticket, err), 5)
	old.add(1, 1)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan int)
	go func() {
		writes := 0
		for ; ctx.Err() == nil; writes++ {
			old.nodes[0].Propose(ctx, 1)
		}
		ended <- writes
	}()
	stored, b := old.backup(2, balsa.Linearizable)
	cancel()
	<-ended
	if b.Member != 3 || b.Cluster != old.nodes[0].Status().Cluster || b.Machine != "*api_test.adder" ||
		len(b.Members) != 3 || time.Since(b.Time) > waitMax {
		t.Errorf("it is %+v", b)
	}
	if read, err := balsa.ReadBackup(bytes.NewReader(stored)); err != nil || read.String() != b.String() {
		t.Errorf("it is read as %v, %v; want %v", read, err, b)
	}

	c := unstarted(t, 1)
	c.mustRestore(0, stored)
	c.start(0)
	sum := c.read(0)
	if sum < 6 {
		t.Errorf("the new cluster starts with %d, but 6 was acknowledged before the backup", sum)
	}
	second := c.newMember()
	i := c.join(second)
	c.mustChange(0, c.members[0], second)
	retry, err := c.resume(i, state).Retry(1, 5)
	c.expectResult(ticketOf(t, retry, err), 5)
	for i := range c.nodes {
		if got := c.read(i); got != sum {
			t.Errorf("member %d has %d, want %d", i, got, sum)
		}
	}
}

// TestBackupThatEnds: the backup's destination is full or slow, or the context expires. The member keeps running.
func TestBackupThatEnds(t *testing.T) {
	c := newCluster(t, 1)
	c.add(0, 7)
	full := errors.New("no space left")
	if _, err := c.nodes[0].Backup(t.Context(), failing{full}, balsa.Linearizable); !errors.Is(err, full) {
		t.Errorf("full destination: %v", err)
	}
	r, w := io.Pipe() // no reader yet
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		_, err := c.nodes[0].Backup(ctx, w, balsa.Local)
		ended <- err
	}()
	if _, err := r.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	if i, err := c.nodes[0].Compact(t.Context()); err != nil || i == 0 {
		t.Errorf("compact beside it: %d, %v", i, err)
	}
	cancel()
	go io.Copy(io.Discard, r)
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("without time: %v", err)
	}
	if got := c.add(0, 1); got != 8 {
		t.Errorf("it goes on with %d", got)
	}
	c.stop(0)
	c.start(0)
	if got := c.read(0); got != 8 {
		t.Errorf("after a restart it has %d", got)
	}
}

type failing struct{ err error }

func (f failing) Write([]byte) (int, error) { return 0, f.err }

// TestBackupWithoutALeader: a linearizable backup waits for a leader, and one that may be stale does not.
func TestBackupWithoutALeader(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.add(0, 7)
	c.read(1)
	c.stop(0)
	c.awaitNoLeader(1)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := c.nodes[1].Backup(ctx, io.Discard, balsa.Linearizable); err == nil {
		t.Error("a linearizable backup succeeded without a leader")
	}
	stored, _ := c.backup(1, balsa.Local)
	alone := unstarted(t, 1)
	alone.mustRestore(0, stored)
	alone.start(0)
	if got := alone.read(0); got != 7 {
		t.Errorf("it has %d, want 7", got)
	}
}

// TestRestoreRejects: an invalid restore is rejected with a reason, and no member can start in the directory.
func TestRestoreRejects(t *testing.T) {
	old := newCluster(t, 1)
	old.add(0, 7)
	stored, _ := old.backup(0, balsa.Linearizable)
	if _, err := balsa.Restore(old.config(0), bytes.NewReader(stored)); !errors.Is(err, balsa.ErrDataDirNotEmpty) {
		t.Errorf("restore into a non-empty directory: %v", err)
	}
	c := unstarted(t, 1)
	half := bytes.NewReader(stored[:len(stored)-20])
	if _, err := balsa.Restore(c.config(0), half); !errors.Is(err, balsa.ErrBadBackup) {
		t.Errorf("without its end: %v", err)
	}
	_, err := balsa.Open(t.Context(), c.config(0), &adder{})
	if err == nil || !strings.Contains(err.Error(), "restore it again") {
		t.Errorf("open after half a backup: %v", err)
	}
	c.mustRestore(0, stored)
	c.start(0)
	if got := c.add(0, 1); got != 8 {
		t.Errorf("it goes on with %d, want 8", got)
	}
}

// TestGroupIsRestored: a group's backup is restored as another group on one host. Other hosts join and receive its
// state, which also survives a restart. The source group keeps running.
func TestGroupIsRestored(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	old := f.joinAll(7)
	old[0].add(t, 5, 5)
	var stored bytes.Buffer
	if _, err := old[1].Backup(t.Context(), &stored, balsa.Linearizable); err != nil {
		t.Fatal(err)
	}
	old[0].add(t, 1, 6)

	host := f.hosts[0]
	for _, id := range []balsa.GroupID{0, 7} {
		if _, err := host.Restore(id, bytes.NewReader(stored.Bytes())); err == nil {
			t.Errorf("a backup became group %d", id)
		}
	}
	torn := bytes.NewReader(stored.Bytes()[:stored.Len()-1])
	if _, err := host.Restore(8, torn); !errors.Is(err, balsa.ErrBadBackup) {
		t.Errorf("a backup without its end: %v", err)
	}
	if b, err := host.Restore(8, &stored); err != nil || b.Machine != "*api_test.adder" {
		t.Fatal(b, err)
	}
	f.stop(0)
	f.start(0) // before it was joined
	if ids := f.hosts[0].Groups(); len(ids) != 2 || ids[1] != 8 {
		t.Errorf("after a restart the host has the groups %v", ids)
	}
	first := f.join(0, balsa.GroupConfig{ID: 8})
	first.add(t, 10, 15)
	second := f.join(1, balsa.GroupConfig{ID: 8, Join: first.Status().Cluster})
	members := append(first.Status().Members, balsa.Member{ID: 2})
	if err := first.ChangeMembers(t.Context(), balsa.Change{Members: members}); err != nil {
		t.Fatal(err)
	}
	second.add(t, 1, 16)
	old[1].expect(t, 6)
}
