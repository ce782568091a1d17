package platform

import "testing"

func TestArchiveLogBytes(t *testing.T) {
	for _, c := range []struct{ total, free, want int64 }{
		{100_000, 50_000, 256}, {256, 250, 8}, {100_000, 296, 10}, {100_000, 0, 1},
	} {
		space := DiskSpace{Free: c.free << 20, Total: c.total << 20}
		status := DiskStatus{DiskSpace: space, Needs: space.Reserve(), Known: true}
		if got := status.ArchiveLogBytes(); got != c.want<<20 {
			t.Errorf("%+v: %d MiB", c, got>>20)
		}
	}
}
