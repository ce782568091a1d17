package manual

import (
	"regexp"
	"strings"
)

// bootstrapTwoSites starts the voters n1 to n3, and the replicas n4 to n6, as units.
func (c *cluster) bootstrapTwoSites() (standby []*host) {
	c.bootstrapUnits("")
	settings := c.block("zones", "Two sites with a standby", 1)
	standby = []*host{c.n4, newHost(c, 5), newHost(c, 6)}
	for _, h := range standby {
		h.installUnit("")
		h.write(balsaConfig, regexp.MustCompile(`(?m)^initial-cluster.*`).ReplaceAllString(h.config(""),
			h.substitute(settings)))
		h.run("systemctl enable --now balsa")
		h.expect("first")
	}
	c.n1.awaitMembers("n1", "n2", "n3", "n4 (learner)", "n5 (learner)", "n6 (learner)")
	return standby
}

func addReplica(c *cluster) {
	c.bootstrapUnits("")
	c.n4.serve(c.block("zones", "Replicas near the readers", 1))
	c.n4.await("curl -fsS http://10.0.0.4:2379/readyz", anyOutput)
	c.n4.put("second")
	out := c.n4.run(c.block("zones", "Replicas near the readers", 2))
	c.contains(out, "second")
	c.contains(out, "replica")

	c.n4.server.Kill()
	c.n3.server.Kill()
	c.n1.put("third") // two of four voters would be no quorum
}

func switchSites(c *cluster) {
	standby := c.bootstrapTwoSites()
	c.n1.run(c.block("zones", "Switch sites as planned", 0))
	c.n1.awaitMembers("n1 (learner)", "n2 (learner)", "n3 (learner)", "n4", "n5", "n6")
	c.n1.put("second")
	for _, h := range c.initial {
		h.stop()
	}
	c.n4.put("third")

	back := c.block("zones", "Switch sites as planned", 1)
	c.n4.rejects(back, "n1")
	for _, h := range c.initial {
		h.run("systemctl start balsa")
		h.expect("third")
	}
	c.n4.await(back, anyOutput) // it is rejected until all have reconnected
	for _, h := range standby {
		h.server.Kill()
	}
	c.n1.put("fourth")
}

func thirdSite(c *cluster) {
	awaitLeader := func(h *host) {
		h.await("curl -fsS http://"+h.ip+":2379/metrics", func(out string) bool {
			return strings.Contains(out, "etcd_server_is_leader 1")
		})
	}
	c.bootstrapUnits("")
	c.n1.run(c.block("zones", "Two sites and a small third voter", 1))
	awaitLeader(c.n1)
	c.n1.server.Kill()
	awaitLeader(c.n2)
	c.n2.put("second")
	c.n1.run("systemctl start balsa")
	c.n1.expect("second")
}
