package manual

import (
	"regexp"
	"strings"
	"time"
)

func restoreSnapshot(c *cluster) {
	c.bootstrapUnits("")
	c.n4.run(c.block("backup", "Save a snapshot", 0))
	c.n1.put("second")

	for _, h := range c.initial {
		h.run(c.block("restore", "Stop the old cluster", 0))
	}
	for _, h := range c.initial {
		h.fetch(c.n4, "backup.db")
		h.run(h.adapt(c.block("restore", "Restore a backup", 0), c.n1))
	}
	startRestored(c)
}

// restoreWithReplicas restores the voters while n4 runs, and n5 restarts before it is moved.
func restoreWithReplicas(c *cluster) {
	const step = "restore.md#rejoin-the-replicas"
	standby := c.bootstrapTwoSites()
	c.n4.run(c.block("backup", "Save a snapshot", 0))
	c.n1.put("second")
	for _, h := range c.initial {
		h.loseDisk()
	}
	for _, h := range c.initial {
		h.fetch(c.n4, "backup.db")
		h.run(h.adapt(c.block("restore", "Restore a backup", 0), c.n1))
	}
	startRestored(c)

	c.n4.await("true", func(string) bool { return strings.Contains(c.n4.server.Log.String(), step) })
	c.n4.rejects(c.n4.client("doctor"), step)
	n5 := standby[1]
	n5.stop()
	n5.serve(n5.execStart("balsa"))
	if err := n5.server.Wait(); n5.server.ExitCode() != 3 {
		c.t.Fatalf("n5 has not rejected the restored cluster: %v", err)
	}
	c.contains(n5.server.Log.String(), step)

	for _, h := range standby {
		h.run(c.block("restore", "Rejoin the replicas", 0))
		h.expect("third")
	}
	c.n1.awaitMembers("n1", "n2", "n3", "n4 (learner)", "n5 (learner)", "n6 (learner)")
}

func restoreArchive(c *cluster) {
	c.bootstrapUnits("backup-url: s3://backups/prod\n")
	history := c.find(`\b[0-9a-f]{16}\b`, c.n4.run(c.block("backup", "Continuous backup", 0)))
	for _, h := range c.initial {
		h.expect("first") // the time of a write is when the uploading member applied it
	}
	c.examples["2026-03-02T14:05:00Z"] = time.Now().Format(time.RFC3339Nano)
	c.n1.put("second")
	c.n4.run(c.block("backup", "Verify an archive", 0))

	for _, h := range c.initial {
		h.loseDisk()
	}
	restore := c.block("restore", "Point-in-time restore", 0)
	flags := regexp.MustCompile(`--history \S+ --index \d+`)
	point := c.find(flags.String(), c.n1.run(restore))
	c.examples[history] = history
	restore = flags.ReplaceAllString(c.block("restore", "Point-in-time restore", 2), point)
	c.n2.run(restore)
	c.n3.run(c.n3.adapt(restore, c.n2))
	startRestored(c)

	// The restored cluster's history is now the current one. After a promotion, a restore takes the old one again.
	c.n1.run(c.n1.client("backup now"))
	c.examples["5b1f0c7e9a3d4468"] = history
	c.n4.run(c.block("backup", "Histories, drills and clones", 0))
	c.contains(c.n4.run("balsa backup restore s3://backups/prod --drill"), history)
}

func startRestored(c *cluster) {
	c.serveAll(c.n1.execStart("balsa"))
	c.awaitVoters(c.initial...)
	for _, h := range c.initial {
		h.expect("first")
	}
	c.n1.rejects(c.n1.client("get /app/key --rev 2"), "compacted")
	c.n1.put("third")
}

// find returns the first match of a pattern in the output of a command.
func (c *cluster) find(pattern, out string) string {
	c.t.Helper()
	match := regexp.MustCompile(pattern).FindString(out)
	if match == "" {
		c.t.Fatalf("want %s in:\n%s", pattern, out)
	}
	return match
}
