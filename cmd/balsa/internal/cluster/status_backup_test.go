package cluster

import (
	"strings"
	"testing"
)

func TestBackupStatus(t *testing.T) {
	all := []*memberStatus{reachableMember(1, 2), reachableMember(2, 2), reachableMember(3, 2)}
	all[0].BackupAge, all[0].BackupError = "9s", "list failed"
	all[1].BackupAge, all[1].BackupError = "2s", "put failed"
	if got := backupText(all); !strings.Contains(got, " 2s old") {
		t.Errorf("not the leader's view: %s", got)
	}
}
