package archive

import (
	"io/fs"
	"math"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/archive/fakestore"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// age fills the archive with a week of backups, without the polls and audits that would take most of the test's time.
func (c *cluster) age(isBusy bool) {
	c.term.Add(1)
	u, ctx := c.uploader(0), c.t.Context()
	u.archive.Store = &fakestore.Client{Bucket: c.store}
	u.StepLog(ctx)
	for range 7*4 + 1 {
		if err := u.fulls.takeFull(ctx, u.shipper.cursor.full, "schedule"); err != nil {
			c.t.Fatal(err)
		}
		for range 6 * 1800 {
			if time.Sleep(2 * time.Second); isBusy {
				c.applied += 2
				u.timeline.Applied(c.applied-1, c.applied, 1, Digest{})
				u.shipper.ship(ctx, u.timeline.Last(), math.MaxInt64)
			}
		}
	}
}

// hourlyBill is the mean over one FullInterval, for 5 MB that do not compress. It includes what a console requests.
func hourlyBill(t *testing.T, isBusy, isOld bool) (b fakestore.Bill) {
	withCluster(t, func(t *testing.T, c *cluster) {
		if isOld {
			c.age(isBusy)
		}
		c.state = make([]byte, 5e6)
		c.start()
		c.write(60)
		c.store.TakeBill()
		console, s := c.open(operator), c.status(0)
		start, err := console.StartOf(t.Context(), s.History, s.LastFull)
		if err != nil || start.Time.IsZero() || isOld != (time.Since(start.Time) >= 7*24*time.Hour) {
			t.Fatalf("the range starts at %v: %v", start, err)
		}
		for range 6 * 60 {
			if console.Has(t.Context(), start); isBusy {
				c.write(60)
			} else {
				c.wait(time.Minute)
			}
		}
		b = c.store.TakeBill()
		if c.expectHealthy(); console.Has(t.Context(), start) == isOld || !c.status(1).LastFull.After(s.LastFull) {
			t.Error("the measurement lacks a full backup, or its pruning")
		}
	})
	b = fakestore.Bill{
		Requests: b.Requests / 6, Listings: b.Listings / 6, Uploads: b.Uploads / 6,
		DownloadedBytes: b.DownloadedBytes / 6, ListedNames: b.ListedNames / 6,
	}
	t.Logf("busy: %v, a week old: %v; per hour: %+v", isBusy, isOld, b)
	if b.Costly() > map[bool]int{false: 120, true: 2000}[isBusy] || b.DownloadedBytes*30*24 > 2e9 {
		t.Error("that is too much")
	}
	return b
}

// TestCost is the source of the cost of backups in docs/reference/performance.md.
func TestCost(t *testing.T) {
	long.Sweep(t)
	for name, isBusy := range map[string]bool{"idle": false, "busy": true} {
		t.Run(name, func(t *testing.T) {
			if isBusy {
				long.Test(t)
			}
			recent, old := hourlyBill(t, isBusy, false), hourlyBill(t, isBusy, true)
			if 10*old.Requests > 12*recent.Requests || 10*old.Costly() > 12*recent.Costly() {
				t.Error("the requests grow with the archive")
			}
		})
	}
}

func TestCostOfFailingPrunes(t *testing.T) {
	long.Sweep(t)
	withCluster(t, func(t *testing.T, c *cluster) {
		c.age(false)
		c.failRequests(fs.ErrPermission, "DELETE", "")
		c.start()
		c.wait(time.Hour)
		c.store.TakeBill()
		c.wait(time.Hour)
		if b := c.store.TakeBill(); b.Costly() > 240 || c.status(0).Error == "" {
			t.Errorf("%+v in an hour, with the status %+v", b, c.status(0))
		}
		c.store.SetFault(nil)
		c.wait(2 * time.Minute)
		c.expectHealthy()
	})
}
