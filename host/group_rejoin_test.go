package host

import (
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestRejoinSurvivesPowerFailure: if a power failure undid the rename of the tombstone, the next start would delete
// what the member has acknowledged since it rejoined. Writing the tombstone's copy syncs the directory as well, but
// that may fail.
func TestRejoinSurvivesPowerFailure(t *testing.T) {
	c := newCluster(t, 3).startAll()
	n1, n3 := c.elect(1), c.member(3)
	c.pass(5)
	n3.group.Leave()
	n3.work()
	if err := n3.host.Remove(testGroup); err != nil {
		t.Fatal(err)
	}
	renamed := false
	n3.fs.SetHook(func(op memfs.Op, name string) error {
		renamed = renamed || op == memfs.OpRename
		if renamed && op == memfs.OpOpen && strings.Contains(name, "mirror") {
			return syscall.EMFILE
		}
		return nil
	})
	n3.group = n3.joinGroup(testGroup).group
	n1.propose("a")
	c.pass(2 * c.raft.ElectionTicks)
	last := n1.group.Status().LastIndex
	expect(t, "the last index before the power failure", n3.group.Status().LastIndex, last)
	n3.cutPower()
	n3.start()
	expect(t, "the last index after it", n3.host.log.Group(testGroup).LastIndex, last)
}
