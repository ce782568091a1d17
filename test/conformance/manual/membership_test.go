package manual

import (
	"regexp"
	"strings"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

func addAndRemoveMember(c *cluster) {
	c.bootstrapUnits("")
	join := c.block("membership", "Add a member", 0)
	c.n4.serve(join)
	c.awaitVoters(c.n1, c.n2, c.n3, c.n4)
	c.n4.expect("first")

	c.n1.run(c.block("membership", "Remove a member", 0))
	if code := c.n4.server.ExitCode(); code != 20 {
		c.t.Fatalf("the removed server exited with code %d, want 20", code)
	}
	c.awaitVoters(c.initial...)
	c.n4.loseDisk()

	c.n1.run(c.block("membership", "Learners and promotion", 0))
	c.n4.serve(join)
	c.n4.server.AwaitLog(c.t, proctest.Ready)
	c.n1.awaitMembers("n1", "n2", "n3", "n4 (learner)")
	c.n1.await(c.block("membership", "Learners and promotion", 1), anyOutput) // it fails until n4 has caught up
	c.awaitVoters(c.n1, c.n2, c.n3, c.n4)
}

func replaceAndMoveMember(c *cluster) {
	c.bootstrapUnits("")
	c.n1.run(c.block("membership", "Transfer leadership", 0))
	c.n2.await("curl -fsS http://10.0.0.2:2379/metrics", regexp.MustCompile(`etcd_server_is_leader 1`).MatchString)

	c.n3.loseDisk()
	c.n1.run(c.block("membership", "Manual replacement", 0))
	join := c.n3.adapt(c.block("membership", "Add a member", 0), c.n4)
	c.n3.serve(join)
	c.awaitVoters(c.initial...)
	c.n3.expect("first")

	c.n1.run(c.block("membership", "Change peer addresses", 0))
	c.contains(c.n1.run(c.n1.client("members list")), c.examples["10.0.0.9:2380"])
	c.n3.restart(strings.ReplaceAll(join, "10.0.0.3:2380", "10.0.0.9:2380"))
}

func replaceLostHost(c *cluster) {
	c.bootstrapUnits("")
	c.n3.loseDisk()
	c.n4.serve(strings.Replace(c.block("membership", "Add a member", 0), "--name n4", "--name n3", 1))
	c.n4.server.AwaitLog(c.t, "balsa members remove")
	c.n4.rejects("curl -fsS http://10.0.0.4:2379/readyz", "503")

	logged := regexp.MustCompile(`balsa members remove ([0-9a-f]+)`).FindStringSubmatch(c.n4.server.Log.String())
	c.examples["3ffc10ea47b3dffa"] = logged[1]
	c.n1.run(c.block("membership", "Replace a host under the same name", 0))
	c.n4.awaitMembers("n1", "n2", "n3")
	c.n4.await("curl -fsS http://10.0.0.4:2379/readyz", anyOutput)
	c.n4.expect("first")
}

func recoverFromQuorumLoss(c *cluster) {
	step := func(heading string, index int) string { return c.block("disaster-recovery", heading, index) }
	c.bootstrapUnits("")
	c.n2.server.Kill() // its directory stays, for step 6
	c.n3.loseDisk()

	for _, h := range c.initial {
		h.run(step("1. Stop all members", 0))
	}
	c.n1.run(step("2. Report each survivor", 0))
	c.n1.run(step("3. Make a plan", 0))
	c.n1.run(step("4. Apply the plan", 0))
	c.n1.run(step("5. Start the chosen survivor", 0))
	c.awaitVoters(c.n1)
	c.n1.expect("first")

	c.n2.run(step("6. Add the other members", 0))
	for _, h := range []*host{c.n2, c.n3} {
		h.write(balsaConfig, regexp.MustCompile(`(?m)^initial-cluster.*`).ReplaceAllString(h.config(""),
			h.substitute("join: http://10.0.0.1:2379")))
		h.run("systemctl enable --now balsa")
	}
	c.awaitVoters(c.initial...)
	c.n2.expect("first")
	c.n3.put("second")
}
