package precheck

import (
	"fmt"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// The inputs of the estimates. The times are from BenchmarkMigratePause in test/conformance, and the rates are per
// byte of etcd's db.
const (
	convertBytesPerSecond = 30 << 20
	copyBytesPerSecond    = 100 << 20 // for copying the store to a second member; also the limit of 1 Gbit/s
	electionSeconds       = 1         // the members catch up with the most up-to-date log, and elect a leader
	diskReserveBytes      = 256 << 20 // below this, Balsa raises NOSPACE
	diskFactor            = 2         // the converted store, and a snapshot of it
)

// lagMax is the backlog at which etcd itself rejects requests.
const lagMax = 5000

// Report is the output of "balsa migrate check".
type Report struct {
	Blockers       []Finding `json:"blockers"`
	Notes          []Finding `json:"notes"`
	Order          []Step    `json:"order"`
	DiskBytes      uint64    `json:"disk_bytes"`
	PrepareSeconds int64     `json:"prepare_seconds"`
	PauseSeconds   int64     `json:"pause_seconds"`
}

// Finding is a blocker or a note.
type Finding struct {
	Check   string `json:"check"`
	Message string `json:"message"`
}

// Step is the restart of one member.
type Step struct {
	Name     string `json:"name"`
	Role     string `json:"role"`
	Version  string `json:"version"`
	Deciding bool   `json:"deciding"` // etcd loses its quorum when this member stops
}

func (r *Report) block(check, format string, args ...any) {
	r.Blockers = append(r.Blockers, Finding{check, fmt.Sprintf(format, args...)})
}

func (r *Report) note(check, format string, args ...any) {
	r.Notes = append(r.Notes, Finding{check, fmt.Sprintf(format, args...)})
}

func assess(s Cluster) *Report {
	r := &Report{Blockers: []Finding{}, Notes: []Finding{}, Order: []Step{}}
	if i := slices.IndexFunc(s.Members, func(m Member) bool { return m.Balsa }); i >= 0 {
		r.block("balsa", `%s already serves as Balsa: restart any remaining etcd members as Balsa, and check `+
			`"balsa status"`, escape.Line(s.Members[i].Name))
		return r
	}
	for _, m := range s.Members {
		r.checkMember(m)
	}
	r.checkCluster(s.Members)
	r.checkData(s)
	r.plan(s.Members)
	return r
}

func (r *Report) checkMember(m Member) {
	m.Name = escape.Line(m.Name)
	switch {
	case m.Unstarted:
		r.block("unstarted", "member %s was added, but has never started: start it, or remove it", m.Name)
	case m.Status == nil:
		r.block("unreachable", "%s did not report its status at %s: %s. Start it or remove it; if it is waiting as "+
			"Balsa, continue with the next member", m.Name, m.Endpoint, m.Error)
	case !slices.Contains([]string{"3.4", "3.5", "3.6", "3.7"}, minorVersion(m)):
		r.block("version", "%s runs etcd %s: migrate from etcd 3.4 to 3.7", m.Name, m.Status.Version)
	case m.Lag > lagMax:
		r.block("lag", "%s is %d entries behind: wait until it has caught up", m.Name, m.Lag)
	case m.Learner:
		r.note("learner", "%s is a learner: it does not count towards the majority", m.Name)
	}
}

func minorVersion(m Member) string {
	parts := strings.Split(m.Status.GetVersion(), ".")
	return strings.Join(parts[:min(2, len(parts))], ".")
}

func (r *Report) checkCluster(members []Member) {
	var versions, problems []string
	downgrade := false
	for _, m := range members {
		if m.Status != nil {
			versions = append(versions, minorVersion(m))
			problems = append(problems, m.Status.Errors...)
			downgrade = downgrade || m.Status.GetDowngradeInfo().GetEnabled()
		}
	}
	slices.Sort(versions)
	versions = slices.Compact(versions)
	if len(versions) > 0 && !slices.ContainsFunc(members, Member.IsLeader) {
		r.block("leader", "no reachable member is the leader: restore etcd's quorum first")
	}
	if downgrade {
		r.block("downgrade", `a downgrade is in progress: finish it, or run "etcdctl downgrade cancel"`)
	}
	if etcdapi.HasAlarm(problems, "CORRUPT") {
		r.block("corrupt", `the CORRUPT alarm is active: replace the member that "etcdctl alarm list" names, and `+
			"disarm the alarm")
	}
	if etcdapi.HasAlarm(problems, "NOSPACE") {
		r.block("nospace", "the NOSPACE alarm is active, and Balsa may reject writes too: compact and defragment, "+
			`or raise --quota-backend-bytes, and run "etcdctl alarm disarm"`)
	}
	if len(versions) > 0 && versions[0] != "3.7" {
		r.note("version", "Balsa behaves like etcd 3.7: the changes since etcd %s apply to your clients", versions[0])
	}
}

func (r *Report) checkData(s Cluster) {
	if s.Err != nil {
		r.block("access", "cannot read the authentication status and the leases: %v", s.Err)
	}
	if s.Auth {
		r.note("auth", "users, passwords and roles are kept, but simple tokens are not: clients log in again")
	}
	if s.Auth && s.HasEmptyPassword {
		r.block("password", `the password of --user is empty, and Balsa accepts no such login: set one with `+
			`"etcdctl user passwd"`)
	}
	if s.Leases > 0 {
		r.note("leases", "leases are kept (%d now), and restart with their full TTL", s.Leases)
	}
	if s.V2Keys {
		r.block("v2", "the v2 API has keys, and Balsa neither converts nor serves them: move its clients to the v3 "+
			"API (Patroni: from etcd to etcd3). Then delete the keys and directories, or restart etcd with "+
			"--enable-v2=false")
	}
}

// plan sets the order and the estimates. The leader comes last, so that etcd holds no election while it has a quorum.
func (r *Report) plan(members []Member) {
	var size int64
	byRole := map[string][]Step{}
	for _, m := range members {
		role := "follower"
		if m.Learner {
			role = "learner"
		} else if m.IsLeader() {
			role = "leader"
		}
		byRole[role] = append(byRole[role], Step{Name: m.Name, Role: role, Version: m.Status.GetVersion()})
		size = max(size, m.Status.GetDbSizeInUse())
	}
	voters := slices.Concat(byRole["follower"], byRole["leader"])
	if len(voters) == 0 {
		return
	}
	deciding := (len(voters) - 1) / 2
	voters[deciding].Deciding = true
	r.Order = slices.Concat(voters, byRole["learner"])
	r.DiskBytes = uint64(diskFactor*size + diskReserveBytes)
	convert := 1 + size/convertBytesPerSecond
	r.PauseSeconds = electionSeconds
	if len(voters) > 1 { // no write is acknowledged until a majority has the store
		r.PauseSeconds += 1 + size/copyBytesPerSecond
	}
	if deciding == 0 { // no member can convert its data while etcd still serves
		r.PauseSeconds += convert
	} else {
		r.PrepareSeconds = convert
	}
	if len(voters)%2 == 0 {
		r.note("even", "with %d voters, etcd loses its quorum one member before Balsa gains it: restart %s and %s "+
			"together", len(voters), escape.Line(voters[deciding].Name), escape.Line(voters[deciding+1].Name))
	}
}
