package e2e

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	plans "github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/vfs"
)

// TestReleasedFixtures compares only keys, markers and exit codes. These tests check what else the formats mean that
// 0.7.0 has added.

// unpacked is a working directory with the files of a fixture, and today's binary.
type unpacked struct {
	released.Program
	t       *testing.T
	fixture released.Fixture
}

// forFixtures runs check on each fixture whose name matches a pattern, of 0.7.0 and each later release.
func forFixtures(t *testing.T, pattern string, check func(*testing.T, unpacked)) {
	forFixturesSince(t, "0.7.0", pattern, check)
}

func forFixturesSince(t *testing.T, first, pattern string, check func(*testing.T, unpacked)) {
	if released.Recording() != "" {
		t.Skip("internal/dev/released/recorder records the fixtures")
	}
	t.Parallel()
	for _, r := range released.Since(t, first) {
		found := false
		for _, f := range r.Fixtures(t) {
			if matches, _ := filepath.Match(pattern, f.Name); !matches {
				continue
			}
			found = true
			t.Run(r.Name+"/"+f.Name, func(t *testing.T) {
				t.Parallel()
				check(t, unpacked{released.Program{Binary: binary(t), Dir: f.Unpack(t)}, t, f})
			})
		}
		if !found {
			t.Errorf("%s has no fixture %s", r.Name, pattern)
		}
	}
}

const subject = released.Subject

func (u unpacked) path(name string) string { return filepath.Join(u.Dir, name) }

func (u unpacked) read(name string) []byte {
	u.t.Helper()
	b, err := os.ReadFile(u.path(name))
	noError(u.t, err)
	return b
}

// only returns the name of the one file that matches a pattern.
func (u unpacked) only(pattern string) string {
	u.t.Helper()
	names, _ := filepath.Glob(u.path(pattern))
	if len(names) != 1 {
		u.t.Fatalf("%s matches %q", pattern, names)
	}
	return strings.TrimPrefix(names[0], u.Dir+string(filepath.Separator))
}

func (u unpacked) inspect(dir string) datadir.State {
	u.t.Helper()
	s, err := datadir.Inspect(vfs.OS(), u.path(dir))
	noError(u.t, err)
	return s
}

func (u unpacked) identity(dir string) datadir.Identity {
	u.t.Helper()
	m, err := datadir.ReadManifest(vfs.OS(), u.path(dir))
	noError(u.t, err)
	return m.Identity
}

// serve starts the subject with additional flags, and checks that it has exactly the fixture's keys.
func (u unpacked) serve(flags string) *proctest.Process {
	u.t.Helper()
	member := u.Start(u.t, u.fixture.Server(subject)+" "+flags)
	if !u.AwaitReady(u.t, subject, member) {
		u.t.Fatalf("the member has exited with code %d", member.ExitCode())
	}
	if got := u.Keys(u.t, subject); !maps.Equal(got, u.fixture.Keys) {
		u.t.Errorf("the keys are %q, want %q", got, u.fixture.Keys)
	}
	return member
}

// expectFailure runs a command that must exit with a code, and print a text.
func (u unpacked) expectFailure(args string, code int, text string) {
	u.t.Helper()
	p := u.Start(u.t, args)
	proctest.Await(u.t, args+" to exit", p.Exited)
	if p.ExitCode() != code || !strings.Contains(p.Log.String(), text) {
		u.t.Errorf("%s: exit code %d, want %d and %q", args, p.ExitCode(), code, text)
	}
}

// recoveryFile decodes a report or a plan.
func (u unpacked) recoveryFile(name string) plans.File {
	u.t.Helper()
	f, err := plans.Decode(u.read(name))
	noError(u.t, err)
	return f
}

// TestReleasedServed: after a clean stop, a replica serves serializable reads without a leader.
func TestReleasedServed(t *testing.T) {
	long.Test(t)
	forFixtures(t, "served", func(t *testing.T, u unpacked) {
		want := datadir.Served{Revision: 4, AuthRevision: 2}
		if dir, err := datadir.Inspect(vfs.OS(), u.path("m0/member")); dir.LastStart.Served != want {
			t.Errorf("got %+v, %v, want %+v", dir.LastStart.Served, err, want)
		}
		member := u.Start(t, u.fixture.Server(subject))
		proctest.Await(t, "a serializable read of all keys", func() bool {
			response, _ := u.Post(subject, "/v3/kv/range", `{"key": "AA==", "range_end": "AA==", "serializable": true}`)
			return strings.Contains(response, `"count":"3"`)
		})
		member.Kill()
		dir, err := datadir.Inspect(vfs.OS(), u.path("m0/member"))
		if got := dir.LastStart.Served; err != nil || got != (datadir.Served{}) {
			t.Errorf("after a crash, the earlier record still counts: %+v, %v", got, err)
		}
	})
}

// TestReleasedAppliedPlan: the copy of the plan names both clusters. With a fence, the recovery is canceled. Either
// way, that copy suffices to return to the old cluster.
func TestReleasedAppliedPlan(t *testing.T) {
	long.Test(t)
	forFixtures(t, "recovery-[pc]*", func(t *testing.T, u unpacked) {
		const applied = "m0/member/applied-plan"
		plan, state := u.recoveryFile(applied).Plan, u.inspect("m0/member")
		old := u.identity("m1/member").ClusterID
		want := map[string]datadir.Kind{"recovery-pending": datadir.Pending, "recovery-canceled": datadir.Canceled}
		if state.Kind != want[u.fixture.Name] || state.Kind == datadir.Canceled && state.Successor != old {
			t.Errorf("the directory is %v, because of cluster %x", state.Kind, state.Successor)
		}
		if uint64(plan.NewCluster) != state.ClusterID || uint64(plan.Chosen().Cluster) != old {
			t.Errorf("cluster %x replaces %x, and the plan is %+v", state.ClusterID, old, plan)
		}
		u.Run(t, "recover abort "+applied+" m0")
		expectOldMember(t, u, plan)
	})
}

// expectOldMember checks that the subject is the one that a plan has reported.
func expectOldMember(t *testing.T, u unpacked, plan *plans.Plan) {
	t.Helper()
	want, got := plan.Chosen(), u.inspect("m0/member")
	if got.Kind != datadir.Usable || got.ClusterID != uint64(want.Cluster) ||
		got.Incarnation != uint64(want.Incarnation) {
		t.Errorf("the directory is %v, of %+v; want that of %+v", got.Kind, got.Identity, want)
	}
}

// TestReleasedAbort: an interrupted abort is not taken for an interrupted apply, and ends with the old member.
func TestReleasedAbort(t *testing.T) {
	long.Test(t)
	forFixtures(t, "recovery-abort-[23]-*", func(t *testing.T, u unpacked) {
		plan := u.only("m0/member/recovery-*/plan.json")
		u.expectFailure(u.fixture.Server(subject), 20, "balsa recover abort "+plan)
		u.Run(t, "recover abort "+plan+" m0")
		expectOldMember(t, u, u.recoveryFile("plan.json").Plan)
	})
}

// TestReleasedArchivePlan: a plan of version 3 takes the writes that only the archive has.
func TestReleasedArchivePlan(t *testing.T) {
	long.Test(t)
	forFixtures(t, "plan-archive", func(t *testing.T, u unpacked) {
		f := u.recoveryFile("plan.json")
		if f.Version != 3 || !f.Plan.TakesArchive() || f.Plan.KeptRevision() != 5 {
			t.Errorf("version %d, with the archive %+v", f.Version, f.Plan.Archive)
		}
		u.Run(t, "recover apply plan.json m0 --backup-url=./archive")
		u.serve("")
	})
}

// TestReleasedRehearsal: a cluster with a rehearsal's ID runs beside production, and accepts no writes.
func TestReleasedRehearsal(t *testing.T) {
	long.Test(t)
	forFixtures(t, "rehearsal", func(t *testing.T, u unpacked) {
		f, cluster := u.recoveryFile("plan.json"), u.identity("m0/member").ClusterID
		if f.Version != 3 || !f.Plan.IsRehearsal() || !lineage.IsRehearsal(cluster) {
			t.Errorf("version %d, for cluster %x", f.Version, cluster)
		}
		u.fixture.Serve(t, u.Program, "m2")
		u.serve("")
		if _, err := u.Post(subject, "/v3/kv/put", `{"key": "YQ=="}`); !strings.Contains(fmt.Sprint(err), "rehears") {
			t.Errorf("a put returns %v", err)
		}
		u.Put(t, "m2", "production", "is not fenced")
	})
}

// TestReleasedReports: replica and pending are read, although the checksum omits them.
func TestReleasedReports(t *testing.T) {
	long.Test(t)
	forFixtures(t, "reports", func(t *testing.T, u unpacked) {
		replica, pending := u.recoveryFile("replica.json").Report, u.recoveryFile("pending.json").Report
		if !replica.Replica || replica.Pending || !pending.Pending {
			t.Errorf("the reports are %+v and %+v", replica, pending)
		}
		for _, field := range []string{"replica", "pending"} {
			without := strings.Replace(string(u.read(field+".json")), `"`+field+`": true`, `"`+field+`": false`, 1)
			if f, err := plans.Decode([]byte(without)); err != nil || f.Report.Replica || f.Report.Pending {
				t.Errorf("without %s: %+v, %v", field, f.Report, err)
			}
		}
		u.expectFailure("recover plan pending.json -o other.json", cli.ExitInput, "has an earlier plan")
	})
}

// TestReleasedLeaseEpoch: only the leases from after a recovery can be renewed. The store has the epoch itself, and
// a conversion gets it from the snapshot.
func TestReleasedLeaseEpoch(t *testing.T) {
	long.Test(t)
	for _, store := range []string{"disk", "memory"} {
		t.Run(store, func(t *testing.T) {
			forFixtures(t, "lease-epoch", func(t *testing.T, u unpacked) {
				u.serveAs(store)
				post := func(path string, id int) string {
					response, err := u.Post(subject, "/v3/lease/"+path, fmt.Sprintf(`{"ID": %d, "TTL": 3600}`, id))
					noError(t, err)
					return response
				}
				post("grant", 3)
				again, err := u.Post(subject, "/v3/lease/grant", `{"ID": 1, "TTL": 3600}`)
				if !strings.Contains(fmt.Sprint(again, err), "lease already exists") {
					t.Errorf("the ended lease is gone before its TTL: %s, %v", again, err)
				}
				for id, isRenewed := range map[int]bool{1: false, 2: true, 3: true} {
					if got := post("timetolive", id); strings.Contains(got, `"grantedTTL":"3600"`) != isRenewed {
						t.Errorf("lease %d: %s", id, got)
					}
					if got := post("keepalive", id); strings.Contains(got, `"TTL":"3600"`) != isRenewed {
						t.Errorf("the renewal of lease %d returns %s", id, got)
					}
				}
			})
		})
	}
}

// TestReleasedMigration: a start installs the rest of the committed member. It does not convert etcd's files again.
func TestReleasedMigration(t *testing.T) {
	long.Test(t)
	forFixtures(t, "migration-[89]-*", func(t *testing.T, u unpacked) {
		committed := u.identity("m0/migration/committed")
		u.serve("").Kill()
		got := u.inspect("m0/member")
		if got.Identity != committed || got.Origin.Kind != datadir.Migrated || got.Origin.Revision != 3 {
			t.Errorf("the member is %+v from %+v, want %+v", got.Identity, got.Origin, committed)
		}
	})
}

// TestReleasedDuplicate: before-ID-INCARNATION keeps the second cluster's writes, and none gets into the first cluster.
func TestReleasedDuplicate(t *testing.T) {
	long.Test(t)
	forFixtures(t, "duplicate-*", func(t *testing.T, u unpacked) {
		u.fixture.Serve(t, u.Program, "m1", "m2")
		u.serve("--auto-replace").Kill()
		kept := u.only("m0/member/before-*")
		old, now := u.identity(kept), u.identity("m0/member")
		want := fmt.Sprintf("before-%x-%x", now.ClusterID, old.Incarnation)
		if filepath.Base(kept) != want || now.Incarnation == old.Incarnation {
			t.Errorf("%s has %+v, and the member is %+v", kept, old, now)
		}
		u.Run(t, "data salvage "+kept+" second.db")
		if !strings.Contains(string(u.read("second.db")), "only in the second cluster") {
			t.Errorf("%s lacks the second cluster's write", kept)
		}
	})
}

// TestReleasedDiscard: no member runs on what a replica has left of its data. A new incarnation copies it again.
func TestReleasedDiscard(t *testing.T) {
	long.Test(t)
	forFixtures(t, "discard-*", func(t *testing.T, u unpacked) {
		old := u.identity("m0/member")
		if kind := u.inspect("m0/member").Kind; kind != datadir.Discarding {
			t.Errorf("the directory is %v", kind)
		}
		u.fixture.Serve(t, u.Program, "m1")
		u.serve("")
		if now := u.identity("m0/member"); now.Member != old.Member || now.Incarnation == old.Incarnation {
			t.Errorf("the member was %+v, and is %+v", old, now)
		}
	})
}

// TestReleasedOldWAL: all segments of the old WAL end up unchanged in one replaced-TIME, and none is applied.
func TestReleasedOldWAL(t *testing.T) {
	long.Test(t)
	forFixtures(t, "old-wal-*", func(t *testing.T, u unpacked) {
		segments := func(dirs ...string) map[string]string {
			all := map[string]string{}
			for _, dir := range dirs {
				names, _ := filepath.Glob(u.path(dir + "/wal-*"))
				for _, name := range names {
					b, err := os.ReadFile(name)
					noError(t, err)
					all[filepath.Base(name)] = string(b)
				}
			}
			return all
		}
		want := segments("disk", "disk/replaced-*")
		u.serve("")
		if kept := u.only("disk/replaced-*"); kept == "disk/replaced-partial" || !maps.Equal(segments(kept), want) {
			t.Errorf("%s does not have the %d old segments", kept, len(want))
		}
	})
}

// TestReleasedRestoreNote: a server does not start empty while the note names an unused restore. Once that has moved
// into place, the note has no effect.
func TestReleasedRestoreNote(t *testing.T) {
	long.Test(t)
	forFixtures(t, "restore-note", func(t *testing.T, u unpacked) {
		// The working directory of the recording no longer exists.
		const note, restored = ".m0.balsa-restore", "/elsewhere/m0.etcd"
		_, rest, _ := strings.Cut(string(u.read(note)), restored)
		noError(t, os.WriteFile(u.path(note), []byte(u.path(restored)+rest), 0o600))
		u.expectFailure(u.fixture.Server(subject), cli.ExitInput, u.path(restored)+" has a restored snapshot")
		noError(t, os.RemoveAll(u.path(subject)))
		noError(t, os.Rename(u.path(restored), u.path(subject)))
		if o := u.fixture.Try(t, u.Program, released.Start{}); o.Exit != 0 || len(o.Lost) > 0 {
			t.Errorf("with the restore in place: %+v", o)
		}
	})
}
