package manual

import (
	"regexp"
	"strings"
)

func (c *cluster) recoveryStep(heading string, index int) string {
	return c.block("disaster-recovery", heading, index)
}

func (c *cluster) reportStandby(standby []*host) {
	for _, h := range standby {
		h.run(h.adapt(c.recoveryStep("Stop and report the standby", 0), c.n4))
		c.n4.fetch(h, h.name+".json")
	}
}

// applyTakeover applies the plan on all of the standby, and starts the members that wait for the chosen one.
func (c *cluster) applyTakeover(standby []*host, plan string) (chosen *host) {
	for _, h := range standby {
		h.fetch(c.n4, "plan.json")
		h.run(c.recoveryStep("Apply the takeover plan", 0))
	}
	for _, h := range standby {
		if strings.Contains(plan, "with the data of "+h.name) {
			chosen = h
		} else {
			h.serve(h.execStart("balsa")) // systemctl would wait for the chosen one
		}
	}
	return chosen
}

func (c *cluster) startNewVoters(standby []*host, chosen *host) {
	chosen.run(c.recoveryStep("Start the new voters", 0))
	for _, h := range standby {
		h.await("curl -fsS http://"+h.ip+":2379/readyz", anyOutput)
		h.expect("first")
	}
	c.awaitVoters(standby...)
	c.n4.run(c.recoveryStep("Start the new voters", 1))
}

// abortPlan returns the standby to the old cluster, which must then have a value.
func (c *cluster) abortPlan(standby []*host, value string) {
	for _, h := range standby {
		h.run(c.recoveryStep("Abort a recovery", 0))
	}
	for _, h := range standby {
		h.run(c.recoveryStep("Abort a recovery", 1))
		h.expect(value)
	}
	c.n1.awaitMembers("n1", "n2", "n3", "n4 (learner)", "n5 (learner)", "n6 (learner)")
}

// abortTakeover applies a plan, after which the old site returns.
func abortTakeover(c *cluster) {
	standby := c.bootstrapTwoSites()
	c.reportStandby(standby)
	for _, h := range c.initial {
		h.server.Kill()
	}
	chosen := c.applyTakeover(standby, c.n4.run(c.recoveryStep("Plan the takeover", 0)))
	for _, h := range c.initial {
		h.serve(h.execStart("balsa"))
	}
	c.n1.put("second")
	chosen.serve(chosen.execStart("balsa"))
	if err := chosen.server.Wait(); chosen.server.ExitCode() != 20 {
		c.t.Fatalf("%s has started beside the old cluster: %v", chosen.name, err)
	}
	c.contains(chosen.server.Log.String(), "balsa recover abort")
	c.abortPlan(standby, "second")
}

// rehearseTakeover writes to production while the rehearsal's cluster runs.
func rehearseTakeover(c *cluster) {
	standby := c.bootstrapTwoSites()
	c.reportStandby(standby)
	chosen := c.applyTakeover(standby, c.n4.run(c.recoveryStep("Rehearse a takeover", 0)))
	c.startNewVoters(standby, chosen)
	c.n4.rejects(c.n4.client("put key lost"), "accepts no writes")
	c.n1.put("second")
	c.abortPlan(standby, "second")
}

// takeOver loses a site that has a write of its own, takes over, and fails back.
func takeOver(c *cluster) {
	standby := c.bootstrapTwoSites()
	c.reportStandby(standby)
	c.n1.put("lost")
	for _, h := range c.initial {
		h.server.Kill()
	}

	plan := c.n4.run(c.recoveryStep("Plan the takeover", 0))
	c.contains(plan, "acknowledged writes")
	c.startNewVoters(standby, c.applyTakeover(standby, plan))
	c.n4.put("second")

	returnAsReplicas(c)
	c.n4.await(c.recoveryStep("Fail back to the first site", 0), anyOutput) // it is rejected until all have caught up
	c.n1.awaitMembers("n1", "n2", "n3", "n4 (learner)", "n5 (learner)", "n6 (learner)")
	c.n4.put("third")
}

// returnAsReplicas starts a quorum of the old site unchanged, and then all of it with the manual's settings.
func returnAsReplicas(c *cluster) {
	const heading = "Bring the old site back as replicas"
	quorum := c.initial[:2]
	for _, h := range quorum {
		h.serve(h.execStart("balsa"))
	}
	for _, h := range quorum {
		if err := h.server.Wait(); h.server.ExitCode() != 20 {
			c.t.Fatalf("%s was not fenced: %v", h.name, err)
		}
		c.contains(h.server.Log.String(), "--replica")
	}
	for _, h := range c.initial {
		h.write(balsaConfig, regexp.MustCompile(`(?m)^initial-cluster.*`).ReplaceAllString(h.config(""),
			h.substitute(c.block("disaster-recovery", heading, 0))))
		h.run(c.block("disaster-recovery", heading, 1))
		h.expect("second")
	}
	c.n4.awaitMembers("n1 (learner)", "n2 (learner)", "n3 (learner)", "n4", "n5", "n6")
	c.n1.run("balsa data salvage /var/lib/balsa/member/before-* old.db")
	if !strings.Contains(readFile(c.t, c.n1.path("old.db")), "lost") {
		c.t.Error("the old files lack the write that the standby has missed")
	}
}
