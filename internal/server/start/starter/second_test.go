package starter

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs"
)

// reinstalled has a first cluster that has grown from a, and whose members b and c are stopped. a has bootstrapped a
// second one, with passwords.
type reinstalled struct {
	*secured
	alone Config
	log   proctest.Buffer
}

func onReinstalled(t *testing.T, isRestored bool, change func(*Config), test func(*reinstalled)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := &testbed{T: t, network: memnet.New(), root: t.TempDir(), members: map[string]*Member{}}
		r := &reinstalled{secured: &secured{testbed: p}, alone: p.config("a", "a")}
		r.alone.InitialCluster = r.alone.InitialCluster[:1]
		r.alone.Logger = slog.New(slog.NewTextHandler(&r.log, nil))
		r.startAlone()
		if isRestored { // as a restore does, this keeps the member's ID, and changes the cluster's
			id := r.members["a"].Status().ID
			r.members["a"].Close()
			_, err := node.ForceNewCluster(t.Context(), node.Config{Dir: r.alone.Dir, ID: id}, true)
			r.must(err)
			r.startAlone()
		}
		r.join("a", "b")
		r.join("a", "c")
		time.Sleep(3 * time.Second)
		for _, m := range r.members {
			m.Close()
		}
		r.must(os.RemoveAll(r.alone.Dir))
		change(&r.alone)
		r.startAlone()
		r.enableAuth("a")
		test(r)
	})
}

func (r *reinstalled) startAlone() {
	r.Helper()
	_, err := r.openAll(r.alone)
	r.must(err)
}

func (r *reinstalled) startFirstCluster() {
	r.Helper()
	b, c := r.config("b", "b"), r.config("c", "c")
	b.Existing, c.Existing = true, true
	_, err := r.openAll(b, c)
	r.must(err)
	time.Sleep(5 * time.Second)
}

func (r *reinstalled) youth() time.Duration {
	facts, err := datadir.ReadFacts(vfs.OS(), datadir.Nested(r.alone.Dir))
	r.must(err)
	return facts.Youth.Left
}

// TestYoungSecondClusterStops: it knows no key of the first cluster, and so does not join that by itself.
func TestYoungSecondClusterStops(t *testing.T) {
	for name, isRestored := range map[string]bool{"same ID": false, "restored": true} {
		t.Run(name, func(t *testing.T) {
			onReinstalled(t, isRestored, func(*Config) {}, func(r *reinstalled) {
				time.Sleep(time.Minute)
				r.members["a"].Close()
				r.startAlone()
				if left := r.youth(); left != 59*time.Minute {
					r.Errorf("after a minute and a restart, it is young for %v", left)
				}
				r.startFirstCluster()
				if err := r.members["a"].Err(); condition.Of(err) != condition.BootstrappedTwice {
					r.Fatalf("the error is %v, and the log:\n%s", err, &r.log)
				}
				r.members["a"].Close()
				r.alone.AutoReplace = true
				r.expectStop(r.alone, condition.BootstrappedTwice)
			})
		})
	}
}

// TestEstablishedSecondClusterServes: the first cluster cannot prove who it is, and any process could imitate it.
func TestEstablishedSecondClusterServes(t *testing.T) {
	onReinstalled(t, false, func(*Config) {}, func(r *reinstalled) {
		r.members["a"].Close()
		age := func(f *datadir.Facts) { f.Youth.Left = time.Minute }
		r.must(datadir.UpdateFacts(vfs.OS(), datadir.Nested(r.alone.Dir), age))
		r.startAlone()
		time.Sleep(time.Minute)
		r.members["a"].Close()
		r.startAlone()
		r.startFirstCluster()
		if err := r.members["a"].Err(); err != nil || !strings.Contains(r.log.String(), "there are two clusters") {
			r.Errorf("the error is %v, and the log:\n%s", err, &r.log)
		}
	})
}

// TestAddressPassedToAnotherCluster: the cluster that still lists it does not stop the one that was started on purpose.
func TestAddressPassedToAnotherCluster(t *testing.T) {
	onReinstalled(t, true, func(c *Config) { c.UnsafeBootstrap = true }, func(r *reinstalled) {
		r.members["a"].Close()
		r.alone.UnsafeBootstrap = false
		r.startAlone()
		r.startFirstCluster()
		r.must(r.members["a"].Err())
	})
}

// TestRepairMakesNoClusterYoung: a member whose WAL is being repaired has an empty log, as at a bootstrap.
func TestRepairMakesNoClusterYoung(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		p.must(p.members["c"].Close())
		dir, err := datadir.Find(vfs.OS(), p.config("c", "c").Dir)
		p.must(err)
		p.must(datadir.UpdateFacts(vfs.OS(), dir, func(f *datadir.Facts) { f.Youth = datadir.Youth{} }))
		segments, _ := filepath.Glob(filepath.Join(dir, datadir.Segments))
		for _, name := range segments {
			p.must(os.Remove(name))
		}
		p.start("c")
		if facts, err := datadir.ReadFacts(vfs.OS(), dir); err != nil || len(segments) == 0 || facts.Youth.Left != 0 {
			p.Errorf("after the loss of %q: %+v, %v", segments, facts.Youth, err)
		}
	})
}
