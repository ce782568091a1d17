package offline

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/nobody"
)

func TestWriteBackupInUnlistableDirectory(t *testing.T) {
	dir := nobody.Become(t)
	nobody.Restrict(t, dir, 0o300)
	if err := WriteBackup(memdisk.NewStore(), dir+"/backup"); err != nil {
		t.Error(err)
	}
}
