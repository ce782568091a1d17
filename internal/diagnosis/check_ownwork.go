package diagnosis

import (
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/health"
)

// A member times its disk from within its process. So its own work delays those operations too, and a faster disk or
// host would not help.

// OwnWork is what has kept a member busy during the last seconds.
type OwnWork struct {
	CPU float64 `json:"cpu,omitzero"` // the share of its CPUs that the process has used
	// AppliesLargeWrite means that it has made progress in one write that changes or scans very many keys.
	AppliesLargeWrite bool `json:"appliesLargeWrite,omitzero"`
}

// saturatedShare is the OwnWork.CPU from which goroutines wait for each other.
const saturatedShare = 0.8

func (w OwnWork) isSaturated() bool { return w.CPU >= saturatedShare }

// isBusy reports whether the member's own work can explain the delays of its disk. None explains a long stall of the
// WAL, and a lack of CPU explains no long stall at all.
func (r *Report) isBusy() bool {
	if r.Health.delay(health.WAL) >= stallLong || r.Fsync.Unfinished >= stallLong {
		return false
	}
	storeDelay := max(r.Health.delay(health.StoreWrite), r.Health.delay(health.StoreRead))
	return r.OwnWork.AppliesLargeWrite || r.OwnWork.isSaturated() && storeDelay < stallLong
}

// checkOwnWork replaces the findings about the disk and the pauses of a busy member.
func checkOwnWork(c *cluster) (found []Finding) {
	for _, m := range c.running() {
		r := m.seen.Report
		part, _ := c.diskDelay(m)
		hasSymptom := part != health.None || m.lacksCPU() || r.Health.delay(health.Apply) >= stallMin
		isPausedByItself := r.OwnWork.isSaturated() && r.hasOngoingPauses()
		if r.isBusy() && hasSymptom || isPausedByItself {
			found = append(found, c.ownWorkFinding(m))
		}
	}
	return found
}

func (c *cluster) ownWorkFinding(m *member) Finding {
	r := m.seen.Report
	f := Finding{
		Severity: Warning, Members: []string{m.title},
		Evidence: []string{describeDelays(m), "its disk cannot be judged meanwhile"},
		commands: c.command(remedy.ShowUsage),
	}
	if r.OwnWork.AppliesLargeWrite {
		f.Problem = sprintf("%s is applying one write of very many keys. Other writes and linearizable reads wait "+
			"for it.", m.title)
		f.advice = remedy.Do(remedy.Wait, "It ends by itself. To avoid such a pause, delete large ranges in parts, "+
			"and read them outside of transactions that write.")
		return f
	}
	f.Problem = sprintf("%s is slow, because its own work uses %d%% of its CPUs.", m.title,
		int(100*min(1, r.OwnWork.CPU)))
	f.advice = remedy.Do(remedy.ThrottleClient, "Slow down its busiest clients, or give it more CPUs.")
	if len(r.Clients) > 0 {
		busiest := r.Clients[0]
		f.Evidence = append(f.Evidence, "its busiest client is "+busiest.Name)
		if busiest.Prefix != "" {
			f.Evidence = append(f.Evidence, "that client's busiest prefix is "+busiest.Prefix)
		}
	}
	return f
}
