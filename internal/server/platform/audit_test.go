package platform

import (
	"errors"
	"testing"
)

// TestAuditLeavesFreeSpace: the audit log must not cause the cluster to reject writes. It may fill a disk of its own.
func TestAuditLeavesFreeSpace(t *testing.T) {
	t.Parallel()
	d := NewDisk(t.TempDir())
	there := DiskSpace{Free: 10 << 30, Total: 20 << 30}
	d.Measure = func(string) (DiskSpace, error) { return there, nil }
	d.StoreBytes = func() int64 { return 1 << 30 }
	may := d.AuditSpaceCheck("log/audit.log")
	expect := func(what string, want error) {
		t.Helper()
		if err := may(1 << 20); !errors.Is(err, want) {
			t.Errorf("%s: %v", what, err)
		}
	}
	expect("before the disk was looked at", nil)
	d.Refresh()
	expect("with free space", nil)
	there.Free = d.Status().Needs + there.Reserve()
	expect("before the alarm", errAuditSpace)
	there.Total++
	expect("on another disk", nil)
}
