package reference

import (
	"fmt"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// The usual metrics.
var (
	perSecond    = count(report.Ops, kindThroughput)
	p50          = micros(report.P50)
	p99          = micros(report.P99)
	cpuPerOp     = metric{report.CPU, kindCPU, " µs", 1}
	writtenPerOp = metric{"written to disk per operation, KB", kindWritten, " KB", 1}
	seconds      = metric{report.Seconds, kindTime, " s", 1}
)

func count(name string, k kind) metric  { return metric{name, k, "", 1} }
func micros(name string) metric         { return metric{name, kindLatency, " ms", 1000} }
func millis(name string, k kind) metric { return metric{name, k, " ms", 1} }
func mebibytes(name string) metric      { return metric{name, kindMemory, " MiB", 1} }

// The usual columns.
var (
	balsaServer    = column{system: "balsa", title: "Balsa"}
	balsaLibrary   = column{system: "Balsa", title: "Balsa"}
	etcdServer     = []column{{"etcd", "etcd", true}}
	otherLibraries = []column{
		{"floor", "Baseline", false},
		{"etcd/raft", "etcd-io/raft", true},
		{"hashicorp/raft", "hashicorp/raft", true},
		{"dragonboat", "dragonboat", true},
	}
)

// source is a section of an experiment, from which rows take their figures.
type source struct{ experiment, section, topic string }

func (s source) row(label string, m metric) row {
	return row{label: label, experiment: s.experiment, section: s.section, metric: m, topic: s.topic}
}

// of selects another system than that of the table's own column.
func (r row) of(system string) row {
	r.system = system
	return r
}

func (r row) about(topic string) row {
	r.topic = topic
	return r
}

func besideEtcd(id, header string, rows ...row) table {
	return table{id: id, header: header, own: balsaServer, others: etcdServer, rows: rows}
}

func plural(n int, unit string) string { return report.At("", n, unit).String()[len(", "):] }

// headlineTables are the rows of the README. Each is also in a table of the reference.
var headlineTables = []table{
	besideEtcd("", "",
		source{"server", "put, 256 clients", ""}.row("Puts per second, 256 clients", perSecond),
		source{"server", "get, 256 clients", ""}.row("Linearizable gets per second", perSecond),
		source{"server", "put, 256 clients", ""}.row("CPU per put", cpuPerOp),
		source{"server", "put, 256 clients", ""}.row("Written to disk per put", writtenPerOp),
		slowSource(slowDisks, "put at all members, 256 clients").row("Puts per second, fsync +10 ms", perSecond),
		slowSource(slowLinks, "put at all members, 256 clients").row("Puts per second, round trip of 40 ms", perSecond),
		slowSource(slowLinks, "get at all members, 256 clients").row("Gets per second, round trip of 40 ms", perSecond),
	),
	{own: balsaLibrary, others: otherLibraries, rows: []row{
		source{"library", "library write, 512 callers", ""}.row("Library: writes per second, 512 callers", perSecond),
		source{"library", "library write, 1 caller", ""}.row("Library: writes per second, 1 caller", perSecond),
	}},
}

// tables returns all tables of the reference.
func (r *Results) tables() []table {
	return slices.Concat(serverTables(), slowTables(), r.dayTables(), watchTables(), faultTables(), largeTables(),
		backupTables(), replicaTables(), libraryTables())
}

// serverRows returns a metric of each load of the server.
func serverRows(m metric) (rows []row) {
	for _, l := range []struct{ name, label, topic string }{
		{"put", "put", "puts"},
		{"get", "linearizable get", "gets"},
		{"txn", "transaction", "transactions"},
		{"watch", "put with 50 watchers", "watched puts"},
	} {
		if l.name == "get" && m == writtenPerOp {
			continue
		}
		for _, n := range []int{1, 64, 256} {
			clients := ", " + plural(n, "clients")
			topic := l.topic + " of many clients"
			if n == 1 {
				topic = l.topic + " of one client"
			}
			rows = append(rows, source{"server", l.name + clients, topic}.row(l.label+clients, m))
		}
	}
	return append(rows, largeValues.row("put of 8 KiB, 256 clients", m), kubernetes.row("Kubernetes, 256 clients", m))
}

var (
	largeValues = source{"large-values", "put, 256 clients", "puts of 8 KiB"}
	kubernetes  = source{"kubernetes", "kubernetes, 256 clients", "Kubernetes' requests"}
)

func serverTables() []table {
	const memory = "resident memory of all members"
	afterLoads := mebibytes("after the loads above, MiB")
	total := source{"server", "written to disk by all members", "all small writes together"}.row(
		"all 256-byte loads, and a clean stop", metric{"per write, including a clean stop, KB", kindWritten, " KB", 1})
	tls := source{"tls", "put, 256 clients", ""}
	return []table{
		besideEtcd("throughput", "Operations per second", serverRows(perSecond)...),
		besideEtcd("p50", "p50 latency", serverRows(p50)...),
		besideEtcd("p99", "p99 latency", serverRows(p99)...),
		besideEtcd("cpu", "CPU per operation", serverRows(cpuPerOp)...),
		besideEtcd("written", "Written per operation", append(serverRows(writtenPerOp), total)...),
		besideEtcd("memory", "Resident memory",
			source{"server", memory, "an empty store"}.row("empty", mebibytes("nearly idle, MiB")),
			source{"server", memory, "a small store"}.row("after the 256-byte loads", afterLoads),
			source{"large-values", memory, largeValues.topic}.row("after the puts of 8 KiB", afterLoads),
			kubernetes.row("under the Kubernetes load", mebibytes(report.DayMemory)),
		),
		{id: "tls", header: "Puts of 256 clients", own: column{system: "balsa-tls", title: "mTLS"},
			others: []column{{system: "balsa", title: "Plain text"}},
			rows:   []row{tls.row("per second", perSecond), tls.row("CPU per put", cpuPerOp)}},
	}
}

// The parts of the command "slow".
var (
	slowLinks    = source{"slow", "RTT 40ms", "with slow links"}
	slowDisks    = source{"slow", "fsync +10ms", "with slow disks"}
	oneSlowDisk  = source{"one-slow-disk", "one follower's fsync +10ms", "with one slow disk"}
	withoutDelay = source{"one-slow-disk", "no delay", "over loopback"}
)

func slowSource(part source, title string) source {
	operation, _, _ := strings.Cut(title, " ")
	return source{part.experiment, part.section + ": " + title, operation + "s " + part.topic}
}

func slowRows(part source) (rows []row) {
	for _, op := range []string{"put", "get"} {
		for _, member := range []string{"the leader", "a follower"} {
			title := op + " at " + member
			rows = append(rows, slowSource(part, title+", 1 client").row("p50 of a "+title, p50))
		}
		many := slowSource(part, op+" at all members, 256 clients")
		rows = append(rows, many.row(op+"s per second, 256 clients", perSecond), many.row("p99 of those "+op+"s", p99))
	}
	return rows
}

func slowTables() []table {
	return []table{
		besideEtcd("loopback", "No delay", slowRows(withoutDelay)...),
		besideEtcd("slow-links", "Slow links", slowRows(slowLinks)...),
		besideEtcd("slow-disks", "Slow disks", slowRows(slowDisks)...),
		besideEtcd("one-slow-disk", "One slow disk", slowRows(oneSlowDisk)...),
	}
}

func dayPhase(name string) source {
	at := source{"day", report.DaySection + name, name}
	if name == report.WholeDay {
		at.topic = "a Kubernetes day as a whole"
	}
	return at
}

// dayRows returns a row for each phase that has the metric, as the chart does. Without any such phase, it returns a row
// that selects nothing, so that the table fails.
func (r *Results) dayRows(m metric) (rows []row) {
	day := r.report("day")
	for _, name := range day.DayPhases() {
		if day.Find(report.Section{Title: report.DaySection + name}, m.name) != nil {
			rows = append(rows, dayPhase(name).row(name, m))
		}
	}
	if rows == nil {
		return []row{dayPhase("create").row("create", m)}
	}
	return rows
}

func (r *Results) dayTables() []table {
	paced := []string{"idle and empty", "aging", "idle", "steady updates", "compaction"}
	times := slices.DeleteFunc(r.dayRows(millis("time, ms", kindTime)), func(at row) bool {
		return slices.Contains(paced, at.label)
	})
	return []table{
		besideEtcd("day-cpu", "CPU of a phase", r.dayRows(millis(report.DayCPU, kindCPU))...),
		besideEtcd("day-memory", "Memory after a phase", r.dayRows(mebibytes(report.DayMemory))...),
		besideEtcd("day-written", "Written in a phase", r.dayRows(metric{report.DayWritten, kindWritten, " MB", 1})...),
		besideEtcd("day-time", "Time of a phase", append(times,
			dayPhase("steady updates").row("p99 of 200 updates per second", p99),
			dayPhase("compaction").row("the same during a compaction", p99))...),
	}
}

func watchTables() []table {
	leases := source{"watches", "leases", "many leases"}
	return []table{besideEtcd("watches", "Watches and leases",
		source{"watches", "watch-keys, 256 clients", "puts with many watchers"}.row(
			"puts per second with 2,000 watchers, each of one written key", perSecond),
		source{"watches", "watch-idle", "many idle watchers"}.row(
			"memory of a member with 20,000 idle watchers", mebibytes("resident memory of the member, MiB")),
		source{"watches", "watch-latency", "watch events"}.row(
			"p99 from a put's response to its event", micros("p99 from the response to its event, us")),
		source{"watches", "watch-history", "watchers that catch up"}.row(
			"events per second to each of ten watchers that catch up",
			count("events per second to each watcher", kindThroughput)),
		leases.row("CPU cores for 20,000 leases, renewed every 20 s", count("CPU cores of all members", kindCPU)),
		leases.row("memory of their leader", mebibytes("resident memory of the leader, MiB")),
	)}
}

func faultTables() []table {
	catchUp := source{"faults", "catch-up of 12 MB, RTT 40ms", "a distant follower's catch-up"}
	pause := millis("write pause, ms", kindTime)
	all := source{"stall", report.StallTotals.Title, "a stalled disk"}
	stalled := source{"stall", "stall: the stalled leader", "puts at a member whose disk stalls"}
	follower := source{"stall", "stall: follower 1", "puts beside a member whose disk stalls"}
	before := millis("p99 before the stall, ms", kindLatency)
	during := millis("p99 from 3 s into the stall, ms", kindLatency)
	const light = "p99 of puts under a light load"
	return []table{
		besideEtcd("catch-up", "Catch-up", catchUp.row("time", seconds), catchUp.row("p99 of puts meanwhile", p99)),
		besideEtcd("failover", "Write pause",
			source{"faults", "SIGTERM of the leader", "a leader's shutdown"}.row("after SIGTERM of the leader", pause),
			source{"faults", "kill -9 of the leader", "a leader's crash"}.row("after `kill -9` of the leader", pause),
		),
		besideEtcd("stall", "Stalled disk",
			all.row("failed puts", count(report.StallFailed, kindFailures)),
			all.row("of those, later than 3 s into the stall",
				count("failed puts from 3 s into the stall", kindFailures)),
			all.row("lost leases, of 30", count(report.StallLost, kindFailures)),
			stalled.row("p99 at the leader, before the stall", before).about(light),
			stalled.row("p99 there, from 3 s into the stall", during),
			follower.row("p99 at a follower, before the stall", before).about(light),
			follower.row("p99 there, from 3 s into the stall", during),
		),
	}
}

func largeTables() []table {
	large := func(title string) source { return source{"large", "large: " + title + ", 2,000 MB", ""} }
	var phases []row
	for _, phase := range []struct{ title, suffix string }{
		{"steady", ""}, {"steady in compaction", ", during a compaction"},
	} {
		at := large(phase.title)
		phases = append(phases,
			at.row("writes per second, of 1,100"+phase.suffix, perSecond),
			at.row("p99 of a lease's write"+phase.suffix, millis("leases: write p99, ms", kindLatency)),
			at.row("p99 from a pod's response to its event"+phase.suffix,
				millis("pods: response to event p99, ms", kindLatency)),
		)
	}
	return []table{
		{id: "large", header: "2 GB of pods", own: balsaServer, rows: append(phases,
			large("steady").row("median page of 500 pods", millis("page p50, ms", kindLatency)),
			large("steady").row("CPU per write, with events and lists", cpuPerOp),
			large("closed loop").row("writes per second with 64 more clients", perSecond),
			large("member").row("peak anonymous memory", mebibytes("peak anonymous memory, MiB")),
			large("member").row("files, WAL included", metric{"size on disk, MB", kindWritten, " GB", 1000}),
			large("member").row("start after `kill -9` under full load",
				metric{"start after kill -9, s", kindTime, " s", 1}),
		)},
	}
}

func backupTables() []table {
	puts := source{"backup", "put with an archive, 256 clients", ""}
	backup := source{"backup", "backup, 300 MB", ""}
	restore := source{"backup", "restore, 300 MB", "restores"}
	peak := mebibytes("peak memory, MiB")
	archive := column{system: "archive", title: "Balsa"}
	return []table{
		{id: "archive", header: "Puts of 256 clients", own: column{system: "archive", title: "With an archive"},
			others: []column{{system: "no archive", title: "Without"}},
			rows:   []row{puts.row("per second", perSecond), puts.row("CPU per put", cpuPerOp)}},
		{id: "backup", header: "Backup", own: archive, rows: []row{
			puts.row("longest time until a put is archived",
				metric{"longest time until archived, s", kindTime, " s", 1}),
			backup.row("full backup of 300 MB to an archive", seconds),
			backup.row("`balsa snapshot save` of 300 MB", seconds).of("snapshot"),
		}},
		{id: "restore", header: "Restore of 300 MB", own: archive,
			others: []column{{"etcdutl", "etcdutl", true}}, rows: []row{
				restore.row("`balsa snapshot restore`", seconds).of("snapshot"),
				restore.row("peak memory of `balsa snapshot restore`", peak).of("snapshot"),
				restore.row("`balsa backup restore`, without log replay", seconds),
				restore.row("peak memory of `balsa backup restore`", peak),
			}},
	}
}

func replicaCPURows() (rows []row) {
	for _, readers := range []struct{ section, label string }{
		{"300 watchers and 0 gets per second", "300 watchers of every put"},
		{"0 watchers and 500 gets per second", "500 linearizable gets per second"},
	} {
		at := source{"replicas", "% of a core with " + readers.section, ""}
		for _, n := range []int{0, 3, 10} {
			reader, replicas := "each replica", fmt.Sprint(n, " replicas")
			if n == 0 {
				reader = "each follower"
			}
			for _, role := range []string{"leader", reader} {
				label := fmt.Sprintf("%s, %s: %s", readers.label, replicas, role)
				rows = append(rows, at.row(label, metric{role, kindCPU, " %", 1}).of(replicas))
			}
		}
	}
	return rows
}

func replicaTables() []table {
	switchover, pause := source{"replicas", "switchover", ""}, millis("longest pause, ms", kindTime)
	return []table{
		{id: "replica-cpu", header: "Share of a core", own: balsaServer, rows: replicaCPURows()},
		{id: "switchover", header: "Pause of 64 writers", own: balsaServer, rows: []row{
			switchover.row("switchover", pause).of("there"), switchover.row("switch back", pause).of("back"),
		}},
	}
}

func libraryRows(m metric, what string) (rows []row) {
	for _, op := range []string{"write", "read"} {
		for _, n := range []int{1, 64, 512} {
			label := op + ", " + plural(n, "callers")
			callers := "many callers"
			if n == 1 {
				callers = "one caller"
			}
			topic := fmt.Sprintf("%s of %ss of %s", what, op, callers)
			rows = append(rows, source{"library", "library " + label, topic}.row(label, m))
		}
	}
	return rows
}

func libraryTables() []table {
	idle := source{"groups", "idle, 2,000 groups", ""}
	spread := source{"groups", "groups, 512 callers", "writes to many groups"}
	spreadRows := []row{spread.row("writes per second", perSecond), spread.row("CPU per write", cpuPerOp)}
	many := column{system: "1000 groups", title: "Balsa"}
	return []table{
		{id: "library", header: "Library: per second", own: balsaLibrary, others: otherLibraries, isLibrary: true,
			rows: libraryRows(perSecond, "throughput")},
		{id: "library-p99", header: "Library: p99 latency", own: balsaLibrary, others: otherLibraries, isLibrary: true,
			rows: libraryRows(p99, "p99 latency")},
		{id: "idle-groups", header: "2,000 quiescent groups", own: balsaLibrary, rows: []row{
			idle.row("share of a core", metric{"CPU, % of a core", kindCPU, " %", 1}),
			idle.row("memory of one member", metric{"memory per member, KB", kindMemory, " KB", 1}),
			idle.row("median time until a new group serves", micros("time until a new group serves, p50, us")),
		}},
		{id: "groups", header: "512 callers over 1,000 groups", own: many, isLibrary: true,
			others: []column{{"dragonboat", "dragonboat", true}}, rows: spreadRows},
		{id: "one-group", header: "Balsa", own: column{system: many.system, title: "1,000 groups"},
			others: []column{{system: "one group", title: "One group"}}, rows: []row{
				spread.row("writes per second, 512 callers in all", perSecond),
				spread.row("CPU per write", cpuPerOp),
				source{"groups", "per group, 16 callers", ""}.row("writes per second, 16 callers per group", perSecond),
			}},
	}
}
