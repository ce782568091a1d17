package recorder

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/released"
)

// TestReplacement interrupts host.Discard.
func TestReplacement(t *testing.T) {
	t.Parallel()
	const old = "corrupt/replaced/"
	replaced := replaceTo("!discarding", "!stopped", old+"identity", old+"wal/wal-*", old+"store/current")
	play := func(s *scene) {
		s.revert()
		s.launch(m0)
		s.awaitExit(m0)
		s.interrupt(s.server(m0) + " --auto-replace")
	}
	const about = "A reverted member was killed while --auto-replace replaced its directory."
	recordStages(t, "replace", about, []stage{
		{"marked", markers{"discarding", "identity", "!" + old + "*"}},
		{"identity-moved", markers{"discarding", old + "identity", "mirror/identity"}},
		{"mirror-moved", markers{"discarding", old + "mirror", "!identity", "store", "wal/wal-*"}},
		{"wal-moving", markers{"discarding", old + "wal/wal-*", "wal/wal-*"}},
		{"emptied", markers{"discarding", old + "wal-summary", "!wal/wal-*", "!replacing"}},
		{"replacing", markers{"discarding", "replacing", "!identity"}},
		{"new-identity", markers{"discarding", "replacing", "identity"}},
	}, starts{restartTo("discarding"), replaced}, play)
	record(t, "replacing", about, markers{"replacing", "identity", "!discarding"}, starts{rejoinTo(), replaced}, play)
}

// planRecovery kills a cluster of three, and returns the command that makes survivor its only member.
func (s *scene) planRecovery(survivor, dead string) (apply string) {
	s.bootstrap("", m0, m1, m2)
	s.kill(m0, m1, m2)
	s.Run(s.t, fmt.Sprintf("recover report %s report.json", survivor))
	s.Run(s.t, "recover plan report.json -o plan.json --dead="+dead)
	s.wipe("report.json")
	return "recover apply plan.json " + survivor
}

// TestRecovery interrupts the swap of package offline.
func TestRecovery(t *testing.T) {
	t.Parallel()
	const ready, install = "recovery-*.ready", "recovery-*.install"
	again := released.Start{Name: "apply-again", Command: "recover apply plan.json m0",
		After: markers{"!recovery*", "!fenced", "before-*/identity", "before-*/wal/wal-*", "before-*/store/current"}}
	play := func(s *scene) { s.interrupt(s.planRecovery(m0, "m1,m2")) }
	const about = "balsa recover apply was killed."
	// Without the fence, the member is still one of the old cluster.
	record(t, "recovery-0-building", about, markers{"recovery.tmp/identity", "!fenced"},
		starts{rejoinTo(), again}, play)
	recordStages(t, "recovery", about, []stage{
		{"fenced", markers{"recovery.tmp/plan.json", "fenced"}},
		{"ready", markers{ready, "fenced", "!before-*"}},
		{"moving-out", markers{ready, "before-*/wal/wal-*", "store"}},
		{"install", markers{install, "fenced", "!store", "!founders"}},
		{"moving-in", markers{install + "/identity", "founders"}},
		{"identity-moved", markers{install, "!" + install + "/identity", "fenced"}},
		{"installed", markers{"before-*", "!recovery*", "fenced"}},
		{"complete", markers{"before-*", "!recovery*", "!fenced"}},
	}, starts{restart, again}, play)
}

// TestRecoveryAbort interrupts the undo of package offline.
func TestRecoveryAbort(t *testing.T) {
	t.Parallel()
	const abort, aborting, reverting = "recover abort plan.json m0", "recovery-*.abort", "recovery-*.revert"
	again := released.Start{Name: "abort-again", Command: abort, Peers: peers,
		After: markers{"!recovery*", "!fenced", "!before-*", "!applied-plan", "wal/wal-*"}}
	recordStages(t, "recovery-abort", "balsa recover abort was killed.", []stage{
		{"pending", markers{"applied-plan", "before-*/plan.json"}},
		{"committed", markers{aborting, "applied-plan"}},
		{"moving-in", markers{reverting + "/identity", "founders"}},
	}, starts{restart, again}, func(s *scene) {
		s.Run(s.t, s.planRecovery(m0, "m1,m2"))
		s.interrupt(abort)
	})

	canceled := markers{"applied-plan", "fenced"}
	withCopy := released.Start{Name: "abort", Command: "recover abort m0/member/applied-plan m0", Peers: peers,
		After: again.After}
	record(t, "recovery-pending", "A plan was applied, and the chosen survivor has not started.",
		markers{"applied-plan", "!fenced", "!epoch"}, starts{restart, rejoinTo(canceled...), withCopy}, func(s *scene) {
			s.Run(s.t, s.planRecovery(m0, "m1,m2"))
			s.wipe("plan.json")
		})
	record(t, "recovery-canceled", "The old cluster was serving at the first start of the chosen survivor.",
		canceled, starts{restartTo(canceled...), forceTo(canceled...), withCopy}, func(s *scene) {
			s.Run(s.t, s.planRecovery(m0, "m1,m2"))
			s.wipe("plan.json")
			s.start(peers...)
			s.put(m1, "third")
			s.launch(m0)
			s.awaitExit(m0)
		})
}

// TestLeaseEpoch records leases on both sides of a recovery that may have lost writes.
func TestLeaseEpoch(t *testing.T) {
	t.Parallel()
	record(t, "lease-epoch", "Lease 1 was granted before a recovery, and lease 2 after it.",
		markers{"snapshots/snap-*", "store/current", "epoch"},
		starts{restart, {Name: "memory-store", Flags: "--store=memory"}}, func(s *scene) {
			grant := func(id string) {
				_, err := s.Post(m0, "/v3/lease/grant", `{"TTL": 3600, "ID": `+id+`}`)
				s.check(err)
			}
			s.bootstrap("", m0, m1, m2)
			grant("1")
			s.kill(m0, m1, m2)
			s.Run(s.t, "recover plan m0 -o plan.json --dead=m1,m2")
			s.Run(s.t, "recover apply plan.json m0")
			s.wipe("plan.json")
			s.start(m0)
			grant("2")
			s.stop(m0)
		})
}

// runStandby leaves the voter m2 running, and its replicas m0 and m1 stopped.
func (s *scene) runStandby(voterFlags string) {
	s.bootstrap(voterFlags, m2)
	s.joinReplica(m0, m2)
	s.joinReplica(m1, m2)
	s.put(m2, "third")
	s.stop(m0, m1) // a replica that is killed may not have recorded that the last write is committed
}

// planTakeover kills a voter and its replicas m0 and m1, and writes a plan of version 2 that keeps both replicas.
func (s *scene) planTakeover(chosen string) {
	s.runStandby("")
	s.kill(m2)
	s.Run(s.t, "recover plan m0 m1 -o plan.json --dead=m2 --keep-site --survivor="+chosen)
}

// TestRecoveryFiles records the plans of version 3, and the reports whose checksum omits a field.
func TestRecoveryFiles(t *testing.T) {
	t.Parallel()
	const takeover = "recover plan m0 -o plan.json --dead=m1,m2 --keep-site"
	apply := released.Start{Name: "apply", Command: "recover apply plan.json m0 --backup-url=./archive"}
	record(t, "plan-archive", "plan.json takes over with the archive, which alone has the key fourth.",
		markers{"/../plan.json", "!applied-plan"}, starts{apply}, func(s *scene) {
			s.runStandby("--backup-url=./archive")
			s.awaitFullBackup()
			s.put(m2, "fourth")
			s.stop(m2) // which archives the rest of the log
			s.Run(s.t, takeover+" --backup-url=./archive")
		})
	const rehearsalID = "identity 12 721d11d7"
	abort := released.Start{Name: "abort", Command: "recover abort plan.json m0", Peers: []string{m2},
		After: markers{"!applied-plan", "!" + rehearsalID}}
	record(t, "rehearsal", "The replica m0 has rehearsed a takeover from m2, and was stopped.",
		markers{"applied-plan", rehearsalID, "epoch"}, starts{abort}, func(s *scene) {
			s.runStandby("")
			s.Run(s.t, takeover+" --rehearse")
			s.Run(s.t, "recover apply plan.json m0")
			s.start(m0)
			s.stop(m0)
		})
	record(t, "reports", "replica.json is the report of the replica m0, and pending.json its report after a plan.",
		markers{"/../replica.json", "/../pending.json", "applied-plan"}, starts{restart}, func(s *scene) {
			s.planTakeover(m0)
			s.Run(s.t, "recover report m0 replica.json")
			s.Run(s.t, "recover apply plan.json m0")
			s.Run(s.t, "recover report m0 pending.json")
		})
}

// TestTakeover interrupts a recovery with --keep-site, on the chosen survivor and on the other one.
func TestTakeover(t *testing.T) {
	t.Parallel()
	const apply, ready = "recover apply plan.json ", "recovery-*.ready/plan.json"
	applied := markers{"!recovery*", "!fenced", "before-*/identity"}
	record(t, "takeover-chosen", "balsa recover apply was killed on the chosen survivor of a takeover.",
		markers{ready}, starts{restart, {Name: "apply-again", Command: apply + m0, After: applied}}, func(s *scene) {
			s.planTakeover(m0)
			s.interrupt(apply + m0)
		})
	play := func(s *scene) {
		s.planTakeover(m1)
		s.Run(s.t, apply+m1)
		s.interrupt(apply + m0)
	}
	const about = "balsa recover apply was killed on a survivor of a takeover that gets its state from the chosen one."
	withChosen := released.Start{Name: "with-peers", Peers: []string{m1}, After: applied}
	again := released.Start{Name: "apply-again", Command: apply + m0, Peers: []string{m1}, After: applied}
	record(t, "takeover-other-1-ready", about, markers{ready}, starts{restart, again}, play)
	record(t, "takeover-other-2-complete", about, append(markers{"replacing", "origin", "!store"}, applied...),
		starts{withChosen}, play)
}

// TestAutoRestore interrupts the staging of package autorestore.
func TestAutoRestore(t *testing.T) {
	t.Parallel()
	const flag, committed = "--backup-auto-restore", "auto-restore/committed"
	recordStages(t, "auto-restore", "A server with "+flag+" was killed while it restored its directory.", []stage{
		{"partial", markers{"auto-restore/partial/identity"}},
		{"prepared", markers{"auto-restore/prepared-*"}},
		{"committed", markers{committed, "!founders", "!origin"}},
		{"moving", markers{committed + "/snapshots", "founders"}},
		{"identity-moved", markers{committed + "/mirror", "identity"}},
		{"moved", markers{committed, "!" + committed + "/*"}},
	}, starts{
		{Name: "restart", Flags: flag, After: markers{"!auto-restore", "origin"}},
		{Name: "without-flag"},
	}, func(s *scene) {
		s.archive()
		s.interrupt(s.server(m0) + " " + flag)
	})
}

// etcd returns one of etcd's programs.
func (s *scene) etcd(name string) released.Program {
	return released.Program{Binary: filepath.Join(*etcdDir, name+"-3.7"), Dir: s.Dir}
}

// runEtcd starts etcd as the only member, and writes keys.
func (s *scene) runEtcd() {
	s.define(m0, m0)
	s.running[m0] = s.etcd("etcd").Start(s.t, s.fixture.Flags[m0])
	s.awaitReady(m0)
	for _, key := range []string{"first", "second"} {
		s.fixture.Keys[key] = "from-etcd"
		s.Run(s.t, "put "+key+" from-etcd --endpoints="+clientURL(m0))
	}
}

// TestMigration interrupts the layout of package migration.
func TestMigration(t *testing.T) {
	t.Parallel()
	const fence, committed, kept = "member/wal/ffffffffffffffff-*", "migration/committed", "member.pre-balsa/"
	converted := append(markers{fence, kept + "snap/db", kept + "wal/*.wal", "!member/snap/db"}, moved...)
	finished := restartTo(append(markers{"!migration"}, converted...)...)
	play := func(s *scene) {
		s.runEtcd()
		s.stop(m0)
		s.interrupt(s.server(m0))
	}
	const about = "The first start on etcd's data directory was killed."
	recordStages(t, "migration", about, []stage{
		{"converting", markers{"migration/prepared/current", "!" + fence}},
		{"fenced", markers{fence, "!migration/vote"}},
		{"voted", markers{fence, "migration/vote", "!migration/new"}},
		{"built", markers{"migration/new/identity", "migration/new/store"}},
		{"committed", markers{committed, "member/snap/db"}},
		{"db-moved", markers{committed, kept + "snap/db", "!member/snap"}},
		{"wal-moved", markers{committed, "member/snap", kept + "wal/*.wal", "!founders"}},
		{"moving", markers{committed + "/identity", "/member/store", "!" + moveMarker}},
		{"identity-moved", markers{committed + "/mirror", "/member/identity", "!" + moveMarker}},
		{"stamped", markers{committed, "/member/" + stamp, "!" + moveMarker}},
	}, starts{finished}, play)
	record(t, "migrated", about, append(markers{"!migration"}, converted...), starts{finished}, play)

	recordStages(t, "migration-restore", "etcdutl restored only member/, and the next start was killed.",
		[]stage{
			{"mirror-moved", markers{"migration/replaced/mirror", "identity"}},
			{"identity-moved", markers{"migration/replaced/identity", "store"}},
			{"set-aside", markers{"replaced-*/identity", "!identity", "!migration/prepared"}},
		}, starts{restartTo(append(markers{"!migration", "replaced-*/identity", "replaced-*/store"}, converted...)...)},
		func(s *scene) {
			s.runEtcd()
			s.put(m0, "only in the backup")
			s.Run(s.t, "snapshot save backup.db --endpoints="+clientURL(m0))
			s.stop(m0)
			s.adoptFlat() // otherwise the restore would delete the member, and leave nothing to set aside
			s.wipe("m0/member")
			s.etcd("etcdutl").Run(s.t, "snapshot restore backup.db "+identityFlags(m0, m0)+" --data-dir=restored")
			s.copy(s.path("restored/member"), s.path("m0/member"))
			s.wipe("restored")
			s.wipe("backup.db")
			s.interrupt(s.server(m0))
		})
}

// TestRollback interrupts migration.RollBack. After it is complete, a start migrates again.
func TestRollback(t *testing.T) {
	t.Parallel()
	const ready = "rollback.ready"
	command := "migrate rollback --data-dir=m0"
	recordStages(t, "rollback", "balsa migrate rollback was killed.", []stage{
		{"committed", markers{ready, "identity"}},
		{"cleared", markers{ready + "/cleared", "!identity"}},
	}, starts{
		restartTo(ready),
		{Name: "roll-back-again", Command: command, After: markers{"!" + ready, "before-rollback-*/identity"}},
	}, func(s *scene) {
		s.runEtcd()
		s.stop(m0)
		s.start(m0)
		s.put(m0, "third")
		s.stop(m0)
		// Only the first run needs etcdutl, so the fixture does not depend on its path.
		s.interrupt(command + " --etcdutl=" + s.etcd("etcdutl").Binary + " -- " + identityFlags(m0, m0))
	})
}
