package alerts

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

var faultsOfEtcd = flag.Bool("etcd", false, "inject the faults into the real etcd instead of Balsa")

// fault is a condition that must alert an operator.
type fault struct {
	name string
	// flags are the flags of the members.
	flags []string
	// begin starts the fault. every runs in each half minute from then on.
	begin func(*scene)
	every func(*scene, int)
	// change alters the scraped samples, for a fault that cannot be injected into Balsa.
	change func(labels.Labels, float64) float64
	// fires lists the alerts that must fire, and may those that can fire as well. No other alert fires.
	fires, may []string
}

// faults lists a fault for each alert. All use real members. Samples are altered only where Balsa cannot have the
// fault, such as fragmentation, or where it would take hours or root privileges.
//
// A slow disk is simulated by suspending a member's process in the middle of a sync. Slowing down the host's real disk
// would need privileges that a test does not have.
var faults = []fault{
	{
		name:  "a member is stopped",
		begin: func(s *scene) { s.c.members[0].stop(s.t) },
		every: func(s *scene, _ int) { s.load.halfMinute(s.t) },
		fires: []string{"etcdMembersDown warning", "BalsaMemberUnreachable warning"},
	},
	{
		// etcdMembersDown also has a clause for this fault, which applies only if Prometheus gives the members an
		// "endpoint" label.
		name: "a member cannot be reached by the others",
		begin: func(s *scene) {
			s.c.members[0].link.SetCut(true)
			s.puts(s.c.members[1], 1200)
		},
		fires: []string{"BalsaMemberUnreachable warning", "BalsaMemberLags warning"},
		// The member has no leader, and ends its long-lived calls.
		may: []string{"etcdNoLeader critical", "etcdHighNumberOfFailedGRPCRequests warning",
			"etcdHighNumberOfFailedGRPCRequests critical"},
	},
	{
		name: "two of three members are stopped",
		begin: func(s *scene) {
			s.c.members[0].stop(s.t)
			s.c.members[1].stop(s.t)
		},
		every: func(s *scene, _ int) { s.impatientPuts(s.c.members[2], 200) },
		fires: []string{"etcdInsufficientMembers critical", "etcdMembersDown warning", "etcdNoLeader critical",
			"etcdHighNumberOfFailedProposals warning",
			"etcdHighNumberOfFailedGRPCRequests warning", "etcdHighNumberOfFailedGRPCRequests critical",
			"BalsaMemberUnreachable warning"},
	},
	{
		name: "the lead moves again and again",
		every: func(s *scene, n int) {
			if n%3 == 0 {
				s.moveLead()
			}
		},
		fires: []string{"etcdHighNumberOfLeaderChanges warning"},
	},
	{
		name:  "one call in thirty fails",
		every: func(s *scene, _ int) { s.grants(29, 1) },
		fires: []string{"etcdHighNumberOfFailedGRPCRequests warning"},
	},
	{
		name:  "one call in ten fails",
		every: func(s *scene, _ int) { s.grants(9, 1) },
		fires: []string{"etcdHighNumberOfFailedGRPCRequests warning", "etcdHighNumberOfFailedGRPCRequests critical"},
	},
	{
		name: "the members are far from each other",
		begin: func(s *scene) {
			for _, m := range s.c.members {
				m.link.SetDelay(100 * time.Millisecond)
			}
		},
		every: func(s *scene, n int) {
			if _, err := s.c.members[n%members].calls.Put(s.t.Context(), "k", "v"); err != nil {
				s.t.Error(err)
			}
		},
		fires: []string{"etcdMemberCommunicationSlow warning", "etcdGRPCRequestsSlow critical",
			"BalsaWritesWait warning"},
	},
	{
		name: "a disk is slow",
		every: func(s *scene, n int) {
			if n%8 == 0 { // so that there is always one in the last five minutes
				s.suspendInSync()
			}
		},
		fires: []string{"etcdHighFsyncDurations warning", "etcdHighFsyncDurations critical",
			"etcdHighCommitDurations warning"},
		may: []string{"etcdMemberCommunicationSlow warning"}, // a suspended member does not respond to pings either
	},
	{
		name:  "the store is nearly full",
		flags: []string{"--quota-backend-bytes=33554432"},
		begin: func(s *scene) { s.fill(0.96) },
		fires: []string{"etcdDatabaseQuotaLowSpace critical"},
	},
	{
		name:  "the store grows so that it will be full",
		flags: []string{"--quota-backend-bytes=67108864"},
		every: func(s *scene, n int) { s.put(fmt.Sprint(n), 400<<10) },
		fires: []string{"etcdExcessiveDatabaseGrowth warning"},
	},
	{
		name:  "the NOSPACE alarm is raised",
		flags: []string{"--quota-backend-bytes=1048576"},
		begin: func(s *scene) {
			s.put("fits", 950<<10)
			if _, err := s.c.members[0].calls.Put(s.t.Context(), "k", strings.Repeat("v", 200<<10)); err == nil {
				s.t.Fatal("a write beyond the quota succeeded")
			}
		},
		fires: []string{"BalsaAlarmRaised critical"},
	},
	{
		name:   "a disk is nearly full",
		change: setTo(map[string]float64{"balsa_disk_free_bytes": 900 << 20, "balsa_disk_needed_bytes": 512 << 20}),
		fires:  []string{"BalsaDiskSpaceLow warning"},
	},
	{
		name:   "a disk is full",
		change: setTo(map[string]float64{"balsa_disk_free_bytes": 0}),
		fires:  []string{"BalsaDiskSpaceLow warning", "BalsaDiskFull critical"},
	},
	{
		name:   "a disk is out of inodes",
		change: setTo(map[string]float64{"balsa_disk_free_inodes": 0}),
		fires:  []string{"BalsaInodesLow warning", "BalsaInodesExhausted critical"},
	},
	{
		name:   "a replica lags",
		begin:  func(s *scene) { s.c.addReplica(s.t) },
		every:  func(*scene, int) { time.Sleep(50 * time.Millisecond) }, // a new leader exports no lag for a second
		change: setTo(map[string]float64{"balsa_replica_lag_seconds": 31}),
		fires:  []string{"BalsaReplicaLags warning"},
	},
	{
		name: "a replica is full, corrupt, and does not apply",
		change: setTo(map[string]float64{
			"balsa_is_replica": 1, "balsa_disk_free_bytes": 0, "balsa_disk_free_inodes": 0, "balsa_corrupt": 1,
			"balsa_apply_lag_seconds": 31,
		}),
		fires: []string{"BalsaDiskSpaceLow warning", "BalsaInodesLow warning", "BalsaReplicaCorrupt warning",
			"BalsaReplicaLags warning"},
	},
	{
		name:   "the archive is stale",
		flags:  []string{backupFlag},
		change: setTo(map[string]float64{"balsa_backup_overdue": 1}),
		fires:  []string{"BalsaBackupStale critical"},
	},
	{
		name:   "the archive fails",
		flags:  []string{backupFlag},
		change: setTo(map[string]float64{"balsa_backup_failing": 1}),
		fires:  []string{"BalsaBackupFailing warning"},
	},
	{
		name:  "the archive has no recent full backup",
		flags: []string{backupFlag, "--backup-interval=1h"},
		change: setTo(map[string]float64{
			"balsa_backup_last_full_timestamp_seconds": float64(newHistory().began.Add(-2 * time.Hour).Unix()),
		}),
		fires: []string{"BalsaFullBackupOverdue warning"},
	},
	{
		name:  "the archive has gaps",
		flags: []string{backupFlag},
		change: func() func(labels.Labels, float64) float64 {
			gaps := 0.0
			return func(series labels.Labels, v float64) float64 {
				if series.Get("__name__") != "balsa_backup_gaps_total" {
					return v
				}
				gaps++
				return gaps
			}
		}(),
		fires: []string{"BalsaBackupGap warning"},
	},
	{
		name: "the store is fragmented",
		change: func(series labels.Labels, v float64) float64 {
			switch series.Get("__name__") {
			case "etcd_mvcc_db_total_size_in_bytes":
				return 1 << 30
			case "etcd_mvcc_db_total_size_in_use_in_bytes":
				return 300 << 20
			}
			return v
		},
		fires: []string{"etcdDatabaseHighFragmentationRatio warning"},
	},
	{
		name:  "a certificate ends, and clients without one come",
		flags: []string{"--listen-metrics-urls=https://127.0.0.1:0", "--auto-tls"},
		change: func() func(labels.Labels, float64) float64 {
			strangers := 0.0
			return func(series labels.Labels, v float64) float64 {
				switch series.Get("__name__") {
				case "balsa_certificate_ends_soon":
					return 1
				case "balsa_client_strangers_total":
					strangers += 3
					return strangers
				}
				return v
			}
		}(),
		fires: []string{"BalsaCertificateEndsSoon warning", "BalsaClientsNotLetIn warning"},
	},
	{
		name: "calls are refused",
		change: func() func(labels.Labels, float64) float64 {
			refused := 0.0
			return func(series labels.Labels, v float64) float64 {
				if series.Get("__name__") == "balsa_memory_refused_total" {
					refused++
					return refused
				}
				return v
			}
		}(),
		fires: []string{"BalsaCallsRefused warning"},
	},
	{
		name: "a member is corrupt again, and its scrubber has stopped",
		change: func(series labels.Labels, v float64) float64 {
			switch series.Get("__name__") {
			case "balsa_corrupt", "balsa_store_scrub_timestamp_seconds":
				return 1
			case "balsa_corruption_evidence_timestamp_seconds":
				return float64(newHistory().began.Unix())
			}
			return v
		},
		fires: []string{"BalsaMemberCorrupt critical", "BalsaCorruptionRepaired warning", "BalsaScrubOverdue warning"},
	},
}

// setTo returns a change that gives metrics fixed values.
func setTo(values map[string]float64) func(labels.Labels, float64) float64 {
	return func(series labels.Labels, v float64) float64 {
		if fixed, ok := values[series.Get("__name__")]; ok {
			return fixed
		}
		return v
	}
}

// whenBusy lists the alerts that can fire at any time on a host that is short of CPU.
var whenBusy = []string{
	"etcdGRPCRequestsSlow critical", "etcdMemberCommunicationSlow warning", "BalsaWritesWait warning",
}

// TestIll injects each fault until its alerts fire, for at most one simulated hour.
func TestIll(t *testing.T) {
	const halvesMax = 120
	start := startBalsa
	if *faultsOfEtcd {
		start = startEtcd
	}
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			s := &scene{t: t, c: start(t, f.flags...), h: newHistory(), watcher: watch(allRules(t))}
			s.load = s.c.load(t)
			if f.begin != nil {
				f.begin(s)
			}
			for n := range halvesMax {
				if f.every != nil {
					f.every(s, n)
				}
				s.h.scrape(t, s.c.instances(), f.change)
				s.watcher.look(t, s.h)
				if !slices.ContainsFunc(f.fires, func(name string) bool { return s.watcher.fired[name] == "" }) {
					break
				}
			}
			for _, name := range f.fires {
				if s.watcher.fired[name] == "" {
					t.Errorf("%s did not fire", name)
				}
			}
			for _, name := range s.watcher.names() {
				t.Logf("%s fired, %s", name, s.watcher.fired[name])
				if !slices.Contains(slices.Concat(f.fires, f.may, whenBusy), name) {
					t.Errorf("%s fired, and is not for this", name)
				}
			}
		})
	}
}

// TestFaultsAreComplete: for each alert there is a fault that makes it fire.
func TestFaultsAreComplete(t *testing.T) {
	played := map[string]bool{}
	for _, f := range faults {
		for _, name := range slices.Concat(f.fires, f.may) {
			played[name] = true
		}
	}
	for _, r := range allRules(t) {
		if !played[r.name()] {
			t.Errorf("no fault is played for %s", r.name())
		}
	}
}

// scene is a cluster into which a fault is injected.
type scene struct {
	t       *testing.T
	c       *cluster
	load    *load
	h       *history
	watcher *watcher
}

// impatientPuts issues writes with a very short deadline.
func (s *scene) impatientPuts(m *member, n int) {
	var all sync.WaitGroup
	for range n {
		all.Go(func() {
			ctx, cancel := context.WithTimeout(s.t.Context(), 50*time.Millisecond)
			defer cancel()
			if _, err := m.calls.Put(ctx, "k", "v"); err == nil {
				s.t.Error("a write succeeded without a majority")
			}
		})
	}
	all.Wait()
}

func (s *scene) moveLead() {
	leader, others := s.c.leader(s.t)
	to, err := others[0].calls.Status(s.t.Context(), others[0].Client)
	if err != nil {
		s.t.Fatal(err)
	}
	if _, err := leader.calls.MoveLeader(s.t.Context(), to.Header.MemberId); err != nil {
		s.t.Fatal(err)
	}
}

// grants grants leases. Some grants fail because their IDs are in use.
func (s *scene) grants(good, bad int) {
	m := s.c.members[0]
	l, err := m.calls.Grant(s.t.Context(), 600)
	if err != nil {
		s.t.Fatal(err)
	}
	for range good - 1 {
		if _, err := m.calls.Grant(s.t.Context(), 600); err != nil {
			s.t.Fatal(err)
		}
	}
	leases := pb.NewLeaseClient(m.calls.ActiveConnection())
	for range bad {
		if _, err := leases.LeaseGrant(s.t.Context(), &pb.LeaseGrantRequest{ID: int64(l.ID), TTL: 600}); err == nil {
			s.t.Fatal("a lease was made twice")
		}
	}
}

// suspendInSync suspends a follower for longer than a second while it writes, until one of its syncs has taken
// that long.
func (s *scene) suspendInSync() {
	_, others := s.c.leader(s.t)
	m := others[0]
	before := slowSyncs(s.t, m)
	for range 50 {
		ctx, cancel := context.WithCancel(s.t.Context())
		var writes sync.WaitGroup
		writes.Go(func() {
			for range 20 {
				if _, err := others[1].calls.Put(ctx, "k", "v"); err != nil {
					return
				}
			}
		})
		time.Sleep(5 * time.Millisecond)
		m.Signal(syscall.SIGSTOP)
		time.Sleep(1200 * time.Millisecond)
		m.Signal(syscall.SIGCONT)
		cancel()
		writes.Wait()
		if slowSyncs(s.t, m) > before {
			return
		}
	}
	s.t.Fatal("the member was never suspended in a sync: is the temporary directory on a disk?")
}

// slowSyncs returns how many syncs of a member have taken longer than a second.
func slowSyncs(t *testing.T, m *member) int {
	t.Helper()
	h := newHistory()
	h.scrape(t, []string{m.Client}, nil)
	found, err := h.query(t.Context(), `etcd_disk_wal_fsync_duration_seconds_count - ignoring(le) `+
		`etcd_disk_wal_fsync_duration_seconds_bucket{le="1.024"}`)
	if err != nil || len(found) != 1 {
		t.Fatalf("%s does not report its sync latency: %v %v", m.Name, found, err)
	}
	return int(found[0].F)
}

// puts issues concurrent writes.
func (s *scene) puts(m *member, n int) {
	var all sync.WaitGroup
	for range 50 {
		all.Go(func() {
			for range n / 50 {
				if _, err := m.calls.Put(s.t.Context(), "k", "v"); err != nil {
					s.t.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
}

func (s *scene) put(key string, bytes int) {
	if _, err := s.c.members[0].calls.Put(s.t.Context(), key, strings.Repeat("v", bytes)); err != nil {
		s.t.Fatal(err)
	}
}

// fill writes until the store has used this fraction of its quota.
func (s *scene) fill(part float64) {
	for n := range 10_000 {
		h := newHistory()
		h.scrape(s.t, s.c.instances()[:1], nil)
		found, err := h.query(s.t.Context(), "etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes")
		if err != nil || len(found) != 1 {
			s.t.Fatalf("the store does not report its quota usage: %v %v", found, err)
		}
		if found[0].F > part {
			return
		}
		s.put(fmt.Sprint(n), 200<<10)
	}
	s.t.Fatal("the store does not fill up")
}
