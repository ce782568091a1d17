package api_test

import (
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// TestReleasedOwnership: in an archive that a cluster and its clone have written, the ownership records decide which
// history a restore takes. That is the original's, until the clone's is promoted.
func TestReleasedOwnership(t *testing.T) {
	recordOrCheck(t, "0.4.0", func() { recordClonedArchive(t) }, func(t *testing.T, r released.Release) {
		for name, want := range map[string]int{"embedder-archive-cloned": 100, "embedder-archive-promoted": 120} {
			archive, b := bankArchive(t, r.Folder(t, name), false), emptyBank()
			orFatal(balsa.ReplayArchive(t.Context(), archive, balsa.ArchiveTarget{}, b, nil))(t)
			if got := b.all()["cash"]; got != want {
				t.Errorf("%s restores the balance %d, want %d", name, got, want)
			}
			orFatal(archive.Verify(t.Context(), 0))(t)
		}
	})
}

func recordClonedArchive(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	archive := bankArchive(t, dir, false)
	newConfig := func() balsa.Config {
		config := soleMember(t.TempDir())
		config.Members[0].Address, config.Archive = loopback.Address(t), archive
		return config
	}
	deposit := func(b bankNode, amount int) {
		index := orFatal(b.Propose(ctx, booking{"cash", amount}))(t).Index
		proctest.Await(t, "the log to be archived", func() bool { return b.Status().Archive.Index >= index })
	}
	original, config := openBank(t, newConfig()), newConfig()
	deposit(original, 100)
	orFatal(balsa.RestoreArchive(ctx, config, archive, balsa.ArchiveTarget{}, emptyBank()))(t)
	clone := openBank(t, config)
	deposit(clone, 20)
	proctest.Await(t, "the conflict", func() bool { return clone.Status().Archive.Conflict })
	released.RecordFolder(t, "embedder-archive-cloned", dir)

	if err := original.Close(); err != nil {
		t.Fatal(err)
	}
	if err := archive.Promote(ctx, 0, clone.Status().Archive.History); err != nil {
		t.Fatal(err)
	}
	released.RecordFolder(t, "embedder-archive-promoted", dir)
}

// TestReleasedProxiedMember opens the directory of a member that is listed at a proxy's address.
// TestReleasedProxyRecord in package balsa checks how the file is interpreted.
func TestReleasedProxiedMember(t *testing.T) {
	const proxy = "unix://proxy:7000" // relative, so it reaches nothing else on the host
	recordOrCheck(t, "0.4.0", func() {
		f := released.Fixture{Name: "library-proxied", About: "The member is listed at " + proxy + ".",
			Markers: []released.Marker{"proxied"}, Library: true}
		work := t.TempDir()
		config := soleMember(filepath.Join(work, released.Subject))
		config.Listen, config.Members[0].Address = loopback.Address(t), proxy
		config.Advertise = config.Listen
		orFatal(openBank(t, config).Propose(t.Context(), booking{"cash", 100}))(t)
		proctest.Await(t, "the marker", func() bool { return len(released.Unmet(work, f.Markers)) == 0 })
		f.Record(t, work)
	}, func(t *testing.T, r released.Release) {
		work := r.Fixture(t, "library-proxied").Unpack(t)
		expectCashKept(t, soleMember(filepath.Join(work, released.Subject)))
	})
}
