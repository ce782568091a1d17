package backuppolicy

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/readfaults"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestStalePeer: only a newer value replaces one that is no flag, and the next flag is newer than all that was seen.
func TestStalePeer(t *testing.T) {
	type setting = Setting[time.Duration]
	for name, test := range map[string]struct{ own, peer, want setting }{
		"older":           {setting{2, FromPeer, 5, 5}, setting{3, FromFlag, 4, 9}, setting{2, FromPeer, 5, 5}},
		"newer":           {setting{2, FromFormerFlag, 5, 5}, setting{1, FromPeer, 6, 9}, setting{1, FromPeer, 6, 6}},
		"as new, longer":  {setting{2, FromPeer, 5, 7}, setting{3, FromPeer, 5, 5}, setting{3, FromPeer, 5, 7}},
		"as new, shorter": {setting{2, FromPeer, 5, 5}, setting{1, FromFlag, 5, 5}, setting{2, FromPeer, 5, 5}},
		"the same value": {
			setting{2, FromFormerFlag, 5, 5}, setting{2, FromPeer, 6, 6}, setting{2, FromFormerFlag, 6, 6},
		},
		"against a flag":  {setting{2, FromFlag, 5, 5}, setting{3, FromFlag, 8, 8}, setting{2, FromFlag, 5, 8}},
		"without a value": {setting{2, FromPeer, 5, 5}, setting{0, "", 8, 8}, setting{2, FromPeer, 5, 5}},
	} {
		peers := []Policy{{}, {Interval: test.peer, Retention: test.peer, URL: Setting[string]{Value: "/a"}}}
		got := Policy{Interval: test.own, Retention: test.own}.Inherit(t.Context(), peers, nil)
		if got != (Policy{Interval: test.want, Retention: test.want}) {
			t.Errorf("%s: got %+v", name, got)
		}
		if next := got.WithFlags(Flags{Retention: day}).Retention; next.Version != test.want.Clock+1 {
			t.Errorf("%s: the next flag is %+v", name, next)
		}
	}
}

func TestStalePeerOfATextSetting(t *testing.T) {
	type setting = Setting[string]
	for name, test := range map[string]struct {
		own   setting
		peers []setting
		want  string
	}{
		"older":             {setting{"/a", FromPeer, 5, 5}, []setting{{"/b", FromFlag, 4, 4}}, "/a"},
		"as new":            {setting{"/a", FromPeer, 5, 5}, []setting{{"/b", FromFlag, 5, 5}}, "/a"},
		"an older end":      {setting{"/a", FromPeer, 5, 5}, []setting{{None, FromFlag, 4, 4}}, "/a"},
		"an end as new":     {setting{"/a", FromPeer, 5, 5}, []setting{{None, FromFlag, 5, 5}}, "/a"},
		"ended as recently": {setting{None, FromPeer, 5, 5}, []setting{{"/a", FromPeer, 5, 5}}, "/a"},
		"ended later":       {setting{None, FromPeer, 5, 5}, []setting{{"/a", FromPeer, 4, 4}}, None},
		"ended, but a flag": {setting{None, FromPeer, 5, 5}, []setting{{"/a", FromFlag, 4, 4}}, "/a"},
		"the newest of three": {
			setting{}, []setting{{"/a", FromFlag, 4, 4}, {"/b", FromPeer, 6, 6}, {"/c", FromFlag, 5, 5}}, "/b",
		},
	} {
		var peers []Policy
		for _, s := range test.peers {
			peers = append(peers, Policy{URL: s, Recipients: s})
		}
		got := Policy{URL: test.own, Recipients: test.own}.Inherit(t.Context(), peers, host{})
		if got.URL.Value != test.want || got.Recipients.Value != test.want {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestOutdatedYieldsToAnyPeer(t *testing.T) {
	first := Flags{URL: "/a", Recipients: "a", Interval: time.Hour, Retention: day}
	own := Policy{}.WithFlags(first).WithFlags(Flags{"/b", "b", day, 2 * day, nil}).Outdated().WithFlags(Flags{})
	got := own.Inherit(t.Context(), []Policy{Policy{}.WithFlags(first)}, host{})
	if (Flags{got.URL.Value, got.Recipients.Value, got.Interval.Value, got.Retention.Value, nil}) != first {
		t.Errorf("got %+v", got)
	}
}

func TestCopyAtAnyOtherPlace(t *testing.T) {
	r := Record{Policy: Policy{}.WithFlags(Flags{URL: "/a"}), Place: Place{"a:2380", "/data", 1}}
	for _, place := range []Place{{"b:2380", "/data", 1}, {"a:2380", "/copy", 1}, {"a:2380", "/data", 2}} {
		if _, _, err := r.Resume(true, place, Flags{}); err == nil {
			t.Errorf("a copy at %+v starts", place)
		}
	}
	if p, dropped, err := r.Resume(false, r.Place, Flags{}); err != nil || dropped != "/a" || p.URL.Clock != 1 {
		t.Errorf("after a restore: %+v, %q, %v", p, dropped, err)
	}
	r.Policy = r.Policy.WithFlags(Flags{URL: None})
	if p, dropped, err := r.Resume(true, Place{}, Flags{}); err != nil || dropped != "" || p.URL.Value != None {
		t.Errorf("a copy without backups: %+v, %q, %v", p, dropped, err)
	}
}

// TestUnusableRecord: a record that cannot be read must not pass for a missing one, or for another history's.
func TestUnusableRecord(t *testing.T) {
	disk, p := memfs.New(), Policy{}.WithFlags(Flags{URL: "/a"})
	err := disk.MkdirAll("data")
	if Write(disk, "data", p, Place{}) == nil {
		t.Error("a directory without an identity has got a record")
	}
	if r, isOwn, err := Read(disk, "data"); err != nil || isOwn || r != (Record{}) {
		t.Errorf("without a record: %+v, %t, %v", r, isOwn, err)
	}
	_, opened := datadir.Open(disk, "data", datadir.Identity{ClusterID: 1, Member: 2, Incarnation: 3})
	if err := errors.Join(err, opened, Write(disk, "data", p, Place{})); err != nil {
		t.Fatal(err)
	}
	long := p.WithFlags(Flags{Recipients: strings.Repeat("k", datadir.BackupPolicyFile.BodyBytes)})
	if Write(disk, "data", long, Place{}) == nil {
		t.Error("it has written a record that it cannot read")
	}
	for fsys := range readfaults.Each(disk) {
		if r, isOwn, err := Read(fsys, "data"); err == nil && (!isOwn || r.Policy != p) {
			t.Errorf("%v: got %+v, %t", fsys, r, isOwn)
		}
	}
	for _, body := range []string{
		"{", `{"policy":{"retention":{"value":-1}}}`, `{"policy":{"interval":{"value":-1}}}`,
	} {
		err := datadir.BackupPolicyFile.Write(disk, "data", []byte(body))
		if _, _, failure := Read(disk, "data"); err != nil || failure == nil {
			t.Errorf("%s is valid: %v", body, err)
		}
	}
}

// TestEveryPeerCounts: whatever its place among the others.
func TestEveryPeerCounts(t *testing.T) {
	usual := Policy{}.WithFlags(Flags{Interval: day, Retention: day})
	strictest := usual.WithFlags(Flags{Interval: time.Hour, Retention: 90 * day})
	for _, peers := range [][]Policy{{strictest, usual, {}}, {{}, usual, strictest}} {
		if interval, retention := usual.Kept(peers); interval != time.Hour || retention != 90*day {
			t.Errorf("it keeps %v at an interval of %v", retention, interval)
		}
		want := Setting[time.Duration]{90 * day, FromPeer, 2, 2}
		if got := (Policy{}).Inherit(t.Context(), peers, nil).Retention; got != want || !got.IsInherited() {
			t.Errorf("it inherits %+v", got)
		}
	}
}

// TestRestartIsNoChange: an old flag would otherwise replace a newer value on the members that have none.
func TestRestartIsNoChange(t *testing.T) {
	f := Flags{URL: "/a", Recipients: "a", Interval: time.Hour, Retention: day}
	if p := (Policy{}).WithFlags(f); p.WithFlags(f) != p || p.WithFlags(Flags{}).WithFlags(f) != p {
		t.Errorf("%+v has become %+v", p, p.WithFlags(f))
	}
}

// TestMissingMountIsReplaced: but only one that was inherited, and not by the end of backups.
func TestMissingMountIsReplaced(t *testing.T) {
	type setting = Setting[string]
	for name, test := range map[string]struct {
		own, peer setting
		want      string
	}{
		"inherited":     {setting{"/host1", FromPeer, 5, 5}, setting{"/a", FromFlag, 4, 4}, "/a"},
		"a former flag": {setting{"/host1", FromFormerFlag, 5, 5}, setting{"/a", FromFlag, 4, 4}, "/host1"},
		"an older end":  {setting{"/host1", FromPeer, 5, 5}, setting{None, FromFlag, 4, 4}, "/host1"},
		"a new route":   {setting{"s3:a?0", FromPeer, 5, 5}, setting{"s3:a?1", FromFlag, 6, 6}, "s3:a?1"},
		"a later clock": {setting{"/a", FromPeer, 5, 5}, setting{"/b", FromFlag, 4, 9}, "/a"},
	} {
		got := Policy{URL: test.own}.Inherit(t.Context(), []Policy{{URL: test.peer}}, host{name: "0"})
		if got.URL.Value != test.want {
			t.Errorf("%s: got %+v", name, got.URL)
		}
	}
}
