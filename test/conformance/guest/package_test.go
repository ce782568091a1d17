package guest

import "testing"

const showPID = "systemctl show -P MainPID balsa"

// install starts a sole member, and writes the value "first".
func (g *guest) install() {
	g.run(g.block("install", "Install a deb or rpm package", 0))
	g.put("first")
}

// configureSpareDisk names a data directory on another disk, and moves nothing.
func (g *guest) configureSpareDisk() {
	g.run("mount --mkdir " + g.device(spareDisk) + " /mnt/data; install -d -o balsa /mnt/data/balsa")
	g.set("data-dir", "/mnt/data/balsa")
	g.write("/etc/systemd/system/balsa.service.d/override.conf", g.block("deploy", "Move the data to another disk", 0))
	g.run("systemctl daemon-reload")
}

func TestInstall(t *testing.T) {
	g := boot(t)
	g.install()
	pid := g.run(showPID)
	g.run("systemctl reload balsa")
	g.expect("first")
	g.prints(showPID, pid)

	g.run("kill -KILL " + pid)
	g.await("etcdctl endpoint health")
	g.expect("first")

	g.run("apt purge balsa-server")
	g.prints(showPID, "0")
	g.run(g.block("install", "Install a deb or rpm package", 0))
	g.expect("first")

	checkJournalPriorities(g)
}

func checkJournalPriorities(g *guest) {
	g.set("unsafe-no-fsync", "true")
	g.run("systemctl restart balsa")
	g.expectWarning(`^\{"ts":.*"level":"warn".*fsync`)
	g.prints(`journalctl -u balsa -p warning -o cat | sed -n '/"level":"info"/p'`, "")

	g.set("heartbeat-interval", "often")
	g.rejects("systemctl restart balsa", "failed")
	g.expectWarning("^Error: .*heartbeat-interval")
}

func TestMoveToAnotherDisk(t *testing.T) {
	g := boot(t)
	g.install()
	g.configureSpareDisk()
	g.run(g.block("deploy", "Move the data to another disk", 1))
	g.expect("first")
	g.prints("ls -A /var/lib/balsa", "")

	// A restore follows the setting too. The old member is back in the default directory, which stops the start.
	g.run("balsa snapshot save backup.db")
	g.put("second")
	g.run("systemctl stop balsa; mv /mnt/data/balsa/member /var/lib/balsa/")
	g.run("balsa snapshot restore backup.db --config-file " + config + "; chown -R balsa: /mnt/data/balsa")
	g.rejects("systemctl start balsa", "failed")
	g.expectWarning("/mnt/data/balsa.*/var/lib/balsa|/var/lib/balsa.*/mnt/data/balsa")
	g.run("mv /var/lib/balsa/member /root/; systemctl restart balsa")
	g.expect("first")
}

func TestRestore(t *testing.T) {
	g := boot(t)
	g.install()
	g.run("balsa snapshot save backup.db")
	g.put("second")
	g.run(g.block("deploy", "Restore a snapshot under systemd", 0))
	g.expect("first")

	g.put("third")
	g.run("systemctl stop balsa; mv /var/lib/balsa /root/")
	g.run(g.block("restore", "Restore a backup", 0))
	g.set("listen-peer-urls", "http://127.0.0.2:2380")
	g.set("initial-advertise-peer-urls", "http://127.0.0.2:2380")
	g.run("systemctl start balsa")
	g.expect("first")
	g.put("fourth")
}

// TestUpgrade starts from the latest release.
func TestUpgrade(t *testing.T) {
	g := boot(t)
	g.upload(latestPackage(t), "old.deb")
	g.run("dpkg --install old.deb")
	g.set("name", "edited")
	g.run("cp " + config + " edited.yaml; systemctl enable --now balsa")
	g.put("first")
	pid := g.run(showPID)

	g.run(g.block("install", "Upgrade or remove the package", 0))
	g.run("cmp edited.yaml " + config)
	g.prints(showPID, pid)
	g.run("systemctl restart balsa")
	g.expectProgram("balsa", "/usr/bin/balsa")
	g.expect("first")

	// The file may name a directory in which the member has never been. The member must not start empty there.
	g.configureSpareDisk()
	g.run("systemctl restart balsa")
	g.expect("first")
	g.expectWarning("/mnt/data/balsa")
	g.run(g.block("deploy", "Move the data to another disk", 1))
	g.expect("first")
}
