package alerts

import (
	"fmt"
	"path/filepath"
	"testing"
)

// TestBackupStale: the first scrape decides, and only the leader's view counts.
func TestBackupStale(t *testing.T) {
	const (
		follower = "etcd_server_is_leader 0\nbalsa_backup_age_seconds 900\n"
		leads    = "etcd_server_is_leader 1\n"
	)
	rules := readRules(t, readFile(t, filepath.Join(deploy, "prometheus", "balsa.yaml")))
	for name, c := range map[string]struct {
		leader string
		fires  bool
	}{
		"a current backup":        {"balsa_backup_age_seconds 1\nbalsa_backup_overdue 0\n", false},
		"a long first backup":     {"balsa_backup_age_seconds 900\nbalsa_backup_overdue 0\n", false},
		"an overdue backup":       {"balsa_backup_age_seconds 23\nbalsa_backup_overdue 1\n", true},
		"a leader without backup": {"", true},
	} {
		h, w := newHistory(), watch(rules)
		for i, text := range []string{leads + c.leader, follower} {
			if err := h.read(fmt.Sprint(i), []byte(text), nil); err != nil {
				t.Fatal(err)
			}
		}
		h.now = h.now.Add(interval)
		w.look(t, h)
		if fired := w.fired["BalsaBackupStale critical"] != ""; fired != c.fires {
			t.Errorf("%s: fired is %v, want %v", name, fired, c.fires)
		}
	}
}
