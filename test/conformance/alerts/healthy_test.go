package alerts

import (
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// TestHealthy simulates an hour of normal operation with each server. No alert fires, and each panel shows data.
func TestHealthy(t *testing.T) {
	etcds := []dashboard{mixinDashboard(t, "{}"), mixinDashboard(t, "{ grafana7x: true }")}
	own := readDashboard(t, readFile(t, filepath.Join(deploy, "grafana", "balsa.json")))
	etcdRules := readRules(t, []byte(mixinRules(t)))
	servers := []struct {
		name  string
		start func(*testing.T, ...string) *cluster
		// lasts is the real duration of the simulated hour. etcd measures a peer's round trip only twice a minute.
		lasts      time.Duration
		rules      []*alert
		dashboards []dashboard
	}{
		{"etcd", startEtcd, 70 * time.Second, etcdRules, etcds},
		{"balsa", startComplete, 0, allRules(t), append(etcds, own)},
	}
	for _, s := range servers {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			c := s.start(t)
			h, watcher := day(t, c, s.lasts, s.rules)
			for range 2 { // a second attempt, in case the host is briefly short of CPU
				other := slices.ContainsFunc(watcher.names(),
					func(name string) bool { return !slices.Contains(whenBusy, name) })
				if other || len(watcher.fired) == 0 {
					break
				}
				t.Logf("%v fired; the day is played again", watcher.fired)
				h, watcher = day(t, c, s.lasts, s.rules)
			}
			for _, name := range watcher.names() {
				t.Errorf("%s fired, %s", name, watcher.fired[name])
			}
			checkRules(t, h, s.rules)
			for _, d := range s.dashboards {
				checkPanels(t, h, d)
			}
			if s.name == "balsa" {
				checkHelp(t, h, own)
			}
		})
	}
}

// day simulates an hour with a normal load, one compaction, and a restart of the leader that takes two minutes.
func day(t *testing.T, c *cluster, lasts time.Duration, rules []*alert) (*history, *watcher) {
	t.Helper()
	const halves = 130
	h, watcher := newHistory(), watch(rules)
	load := c.load(t)
	for n := range halves {
		began := time.Now()
		switch n {
		case 40:
			c.members[0].compact(t)
		case 60:
			leader, others := c.leader(t)
			leader.stop(t)
			others[0].await(t)
		case 64:
			for _, m := range c.members {
				if m.isStopped {
					m.resume(t)
				}
			}
		}
		load.halfMinute(t)
		h.scrape(t, c.instances(), nil)
		watcher.look(t, h)
		time.Sleep(time.Until(began.Add(lasts / halves)))
	}
	return h, watcher
}
