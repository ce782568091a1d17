package manual

import (
	"regexp"
	"strings"
)

func deploy(c *cluster) {
	command := c.block("deploy", "Bootstrap a cluster", 0)
	c.bootstrap(command)
	status := c.n1.run(c.block("deploy", "Bootstrap a cluster", 1))

	command = regexp.MustCompile(`--initial-cluster \S+`).ReplaceAllString(command,
		"--join http://10.0.0.1:2379,http://10.0.0.2:2379,http://10.0.0.3:2379")
	for _, h := range c.initial {
		c.contains(status, h.substitute(h.ip+":2379"))
		h.restart(command)
	}
}

// restart is one step of a rolling restart, with n1's new command.
func (h *host) restart(command string) {
	h.t.Helper()
	h.stop()
	h.serve(h.adapt(command, h.n1))
	h.expect("first")
}

func bootstrapWithTLS(c *cluster) {
	generateCertificates(c)
	useMTLS(c)
	c.bootstrap(c.block("tls", "Client TLS and mTLS", 0))
	checkMTLS(c)
}

func enableTLS(c *cluster) {
	plain, secure := c.block("deploy", "Bootstrap a cluster", 0), c.block("tls", "Client TLS and mTLS", 0)
	c.bootstrap(plain)
	generateCertificates(c)

	both := regexp.MustCompile(`--listen-\S+ \S+`).ReplaceAllString(plain, "") + " " +
		strings.ReplaceAll(c.block("tls", "Enable TLS on a running cluster", 0), "\n", " ")
	for _, flag := range regexp.MustCompile(`--\S+-file \S+`).FindAllString(secure, -1) {
		if !strings.HasPrefix(flag, "--trusted-ca-file") {
			both += " " + flag
		}
	}
	for _, h := range c.initial {
		h.restart(both)
	}
	useMTLS(c)
	for _, h := range c.initial {
		h.restart(secure)
	}
	checkMTLS(c)
}

// generateCertificates runs on n4, which is not a server.
func generateCertificates(c *cluster) {
	c.n4.run(c.block("tls", "Generate certificates", 0))
	for _, h := range c.initial {
		h.fetch(c.n4, "certs/ca.crt", "certs/"+h.name+".crt", "certs/"+h.name+".key")
		h.fetch(c.n4, "certs/alice.crt", "certs/alice.key") // for the test's own requests
	}
}

func useMTLS(c *cluster) {
	c.scheme, c.credentials = "https", "--cacert certs/ca.crt --cert certs/alice.crt --key certs/alice.key"
}

func checkMTLS(c *cluster) {
	c.n4.run(c.block("tls", "Client TLS and mTLS", 1))
	// The message depends on whether the client sees the TLS alert before the connection closes.
	c.n4.rejects("balsa get /app/key --endpoints https://10.0.0.1:2379 --cacert certs/ca.crt", "")
	c.n4.rejects("balsa get /app/key --endpoints http://10.0.0.1:2379", "")
	c.n2.put("second")
	c.n3.expect("second")
}

func enableAuth(c *cluster) {
	c.bootstrapUnits("bcrypt-cost: 4\n") // at the default cost, a hash can time out on a loaded host
	// Without a terminal there is no prompt: "user add" reads standard input, and --user reads the variable.
	const typePasswords = `balsa() { BALSA_PASSWORD=secret command balsa "$@" <<<secret; }` + "\n"
	// The blocks share a shell, because the first one exports the endpoints.
	c.contains(c.n4.run(typePasswords+c.block("auth", "Enable authentication", 0)+"\n"+
		c.block("auth", "Enable authentication", 1)), "first")

	c.n1.rejects(c.n1.client("get /app/key"), "user name is empty")
	c.credentials = "--user app:secret"
	c.n1.put("second")
	c.n1.rejects(c.n1.client("put other value"), "permission denied")
	c.credentials = "--user root:secret"
	c.n1.run(c.n1.client("put other value"))
	resetRootPassword(c)
}

// resetRootPassword takes n1 for the newest member, because it has served the last write.
func resetRootPassword(c *cluster) {
	for _, h := range c.initial {
		h.stop()
	}
	c.n1.run("mv /var/lib/balsa /var/lib/balsa.old")
	c.n1.run(c.block("auth", "Reset a lost root password", 0))
	c.n1.run("systemctl start balsa")
	c.credentials = ""
	c.n1.expect("second")
}
