package guest

import "testing"

const (
	installEtcd = "dpkg --install etcd-server_*.deb"
	rollBack    = "Roll back to Debian's etcd"
)

// etcdSettings are those of the manual's example for balsa.yaml.
const etcdSettings = `ETCD_NAME=n1
ETCD_LISTEN_CLIENT_URLS="http://127.0.0.2:2379,http://127.0.0.1:2379"
ETCD_ADVERTISE_CLIENT_URLS="http://127.0.0.2:2379"
ETCD_LISTEN_PEER_URLS="http://127.0.0.2:2380"
ETCD_INITIAL_ADVERTISE_PEER_URLS="http://127.0.0.2:2380"
ETCD_INITIAL_CLUSTER="n1=http://127.0.0.2:2380"`

// TestReplaceEtcd follows the recipe to its end, and then rolls back from there.
func TestReplaceEtcd(t *testing.T) {
	g := boot(t)
	g.write("/etc/default/etcd", etcdSettings)
	g.run("DPKG_FORCE=confold " + installEtcd)
	migrateUnderEtcdUnit(g)

	purge := g.block("install", "Purge etcd-server", 0)
	g.rejects(purge, "not empty") // the data has not moved yet
	moveToBalsaUnit(g)
	g.run(purge)
	g.run("test ! -e /var/lib/etcd; test ! -e /usr/bin/etcd; test ! -e /usr/bin/etcd.distrib")
	g.prints("dpkg-divert --list /usr/bin/etcd", "")
	g.run("test -s /var/lib/balsa/member.pre-balsa/snap/db")

	g.reboot()
	g.expectProgram("balsa", "/usr/bin/balsa")
	g.expect("second")
	g.put("third")

	g.run(installEtcd + "; cp /etc/default/etcd.orig /etc/default/etcd")
	g.run(g.block("install", rollBack, 0))
	convertAndStartEtcd(g)
	g.expect("third")
}

// TestRollBackUnderEtcdUnit uses Debian's defaults: only the unit has a name and a data directory.
func TestRollBackUnderEtcdUnit(t *testing.T) {
	g := boot(t)
	g.run(installEtcd)
	migrateUnderEtcdUnit(g)

	g.run(installEtcd) // an upgrade of etcd-server restarts the unit, and must keep the link
	g.expectProgram("etcd", "/usr/bin/balsa")

	g.run("systemctl stop etcd")
	convertAndStartEtcd(g)
	g.expect("second")
}

// migrateUnderEtcdUnit writes the value "first" to etcd, and then "second" to Balsa.
func migrateUnderEtcdUnit(g *guest) {
	g.put("first")
	g.run(g.block("install", "Divert etcd's binary", 0))
	g.run(g.block("install", "Divert etcd's binary", 1))
	g.run(g.block("migrate-from-etcd", "Restart the members", 0))
	g.await("etcdctl endpoint health")
	g.expectProgram("etcd", "/usr/bin/balsa")
	g.expect("first")
	g.put("second")
}

func moveToBalsaUnit(g *guest) {
	const heading = "Move the member to balsa.service"
	g.write(config, g.block("install", heading, 0))
	move := g.block("install", heading, 1)

	// If balsa.service has run before, the commands must not start that other member.
	g.run("mkdir /var/lib/balsa/member")
	g.rejects(move, "not empty")
	g.prints(showPID, "0")
	g.run("mv /var/lib/balsa /root/")

	g.run(move)
	g.expect("second")
	g.run("balsa status")
	g.rejects("systemctl start etcd", "masked")
}

func convertAndStartEtcd(g *guest) {
	g.run(g.block("install", rollBack, 1))
	g.run(g.block("install", rollBack, 2))
	g.expectProgram("etcd", "/usr/bin/etcd")
	g.prints("dpkg-divert --list /usr/bin/etcd", "")
}
