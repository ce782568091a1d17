package offline

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/nobody"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

func TestWriteBackupInUnlistableDirectory(t *testing.T) {
	dir := nobody.Become(t)
	nobody.Restrict(t, dir, 0o300)
	if err := WriteBackup(kv.New(), dir+"/backup"); err != nil {
		t.Error(err)
	}
}
