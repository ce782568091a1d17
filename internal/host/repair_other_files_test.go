package host

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

// TestRepairKeepsOtherFiles: the second repair deletes the old WAL of the first.
func TestRepairKeepsOtherFiles(t *testing.T) {
	c := newCluster(t, 3).startAll()
	n1, n3 := c.elect(1), c.member(3)
	theirs := map[string]string{"data/wal": "wal-notes", "data/corrupt/wal-00000001": "notes"}
	repair := func(command string) {
		n1.propose(command)
		c.pass(5)
		n3.close()
		corruptWAL(t, n3, command)
		n3.start()
		c.pass(10 * c.raft.ElectionTicks)
	}
	repair("first")
	for dir, name := range theirs {
		if err := datadir.WriteFile(n3.fs, dir+"/"+name, strings.NewReader("theirs")); err != nil {
			t.Fatal(err)
		}
	}
	repair("second")
	old, errOld := n3.fs.List("data/corrupt/wal-00000001")
	current, err := n3.fs.List("data/wal")
	if !slices.Equal(old, []string{"notes"}) || !slices.Contains(current, "wal-notes") {
		t.Errorf("the first old WAL has %q, and the current one %q: %v", old, current, errors.Join(errOld, err))
	}
}
