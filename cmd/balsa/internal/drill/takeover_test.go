package drill

import (
	"slices"
	"strings"
	"time"
)

// hasStandby reports whether one site has the voters, and the other one replicas with intact directories.
func (d *drill) hasStandby() bool {
	isHarmed := func(h *host) bool { return !h.intact || h.corrupted || h.off || h.full.Load() }
	return !d.rolesUnknown && !d.mayFork() && slices.Equal(d.replicas(), d.otherSite()) &&
		!slices.ContainsFunc(d.replicas(), isHarmed)
}

func (d *drill) takeOverLostSite() {
	if !d.hasStandby() {
		return
	}
	old := d.voters()
	d.cutSites()
	d.sleep(d.duration(3 * time.Second)) // only the old site has these writes
	d.powerOff(old...)
	d.takeOver(old)
	d.heal()
	if d.random.IntN(2) == 0 {
		d.start(old...)
		d.expectFenced(old)
	}
	d.returnAsReplicas(old)
}

// takeOverServingSite makes two clusters that both acknowledge writes, until the link between the sites is repaired.
func (d *drill) takeOverServingSite() {
	if !d.hasStandby() {
		return
	}
	old, isSound := d.voters(), d.isSound()
	d.cutSites()
	d.takeOver(old)
	if isSound && d.write(old[0]) == nil {
		d.fail(quiet, "the old site does not serve without its replicas")
	}
	d.heal()
	d.expectFenced(old)
	d.returnAsReplicas(old)
}

// planTakeover stops and reports the standby's members, and makes a plan.
func (d *drill) planTakeover(site []*host, flags ...string) (*process, []survivor) {
	d.stop(site...)
	survivors := d.reportSurvivors(site)
	if len(survivors) != len(site) {
		d.fail(adviceWorks, "not all of %s have a report", names(site))
	}
	for _, h := range site {
		h.cut = false
	}
	d.updateLinks()
	d.fixS3()
	p, survivors := d.planRecovery(append(flags, "--keep-site"), survivors, survivors[0])
	if p.code != 0 {
		d.fail(adviceWorks, "there is no plan for a takeover: %s", p.failure())
	}
	return p, survivors
}

func (d *drill) takeOver(old []*host) { d.takeOverWith(d.replicas(), old) }

// takeOverWith follows docs/operate/disaster-recovery.md. The new cluster must have every write that any replica or the
// archive had.
func (d *drill) takeOverWith(site, old []*host, flags ...string) {
	promised := d.archivedWrites()
	wasUploading := d.Backup && d.isOldSiteUploading(old)
	var p *process
	var survivors []survivor
	// A site that still serves can overtake the plan.
	for attempts := 3; p == nil; attempts-- {
		p, survivors = d.planTakeover(site, append([]string{"--dead", names(old)}, flags...)...)
		if apply := d.applyPlan(p, survivors); apply.code != 0 && attempts > 0 && wasUploading {
			p = nil
		} else {
			d.expectSuccess(apply)
		}
	}
	if wasUploading && !strings.Contains(p.stdout.String(), "still uploading") {
		d.fail(adviceWorks, "the old site is uploading, but the plan says: %s", p)
	}
	for _, s := range survivors {
		promised = append(promised, s.has.among(d.required)...)
	}

	d.abandon()
	d.round = round{faulty: true, reconfigured: true}
	for _, h := range old {
		h.intact, h.outdated, h.emptied = false, true, false
	}
	d.setVoters(site)
	for _, h := range d.shuffled(site) {
		d.start(h)
		d.sleep(d.duration(5 * time.Second))
	}
	d.adopt(site[0], promised, "the takeover")
	for _, h := range site {
		d.expectServing(h)
		h.joinsAt = nil
	}
}

// archivedWrites returns those of production's writes that a restore would have now.
func (d *drill) archivedWrites() []*write {
	if !d.Backup {
		return nil
	}
	d.fixS3()
	archived, _ := d.restoreTest()
	return archived.among(d.required)
}

// isOldSiteUploading reports whether the old voters are certain to notice a question in the archive.
func (d *drill) isOldSiteUploading(old []*host) bool {
	isServing := !slices.ContainsFunc(old, func(h *host) bool { return d.write(h) == nil })
	if !isServing {
		return false
	}
	before := len(d.archivedWrites())
	d.write(old[0])
	d.sleep(3 * time.Second)
	return len(d.archivedWrites()) > before
}

// expectFenced fails if the old cluster keeps acknowledging writes, although it reaches the new one.
func (d *drill) expectFenced(old []*host) {
	d.sleep(2 * reactionTime)
	for _, h := range old {
		if w := d.write(h); w != nil && !w.extendsTip {
			d.fail(noExchange, "%s still acknowledges writes of the old cluster", h)
		}
	}
}

// returnAsReplicas changes only settings. checkCopies then finds the old site's last writes in the files that it keeps.
func (d *drill) returnAsReplicas(old []*host) {
	d.stop(old...)
	d.freeSpace()
	for _, h := range old {
		h.joins, h.joinsAt, h.autoReplace, h.hasReplicaFlag = true, d.voters(), true, true
	}
	d.start(old...)
	d.sleep(2 * reactionTime)
	for _, h := range filter(old, func(h *host) bool { return !h.corrupted }) {
		d.expectServing(h)
		h.outdated = false
	}
	d.checkCopies()
}
