package cli

// alternatives maps words that users try as commands to a hint. Typos are not listed: DidYouMean finds those.
var alternatives = map[string]string{}

// Each row has the words and their hint.
var alternativeRows = []struct {
	words []string
	text  string
}{
	{[]string{"set", "write", "create", "insert", "update", "mk", "add"}, `"balsa put KEY VALUE" writes a key`},
	{[]string{"read", "cat", "show", "fetch", "find", "range"}, `"balsa get KEY" reads a key`},
	{[]string{"ls", "list", "keys", "dir", "scan"},
		`"balsa get --prefix --keys-only KEY" lists the keys with the prefix KEY; "" lists all`},
	{[]string{"count"},
		`"balsa get --prefix --count-only KEY" counts the keys with the prefix KEY; "" counts all`},
	{[]string{"rm", "remove", "unset", "erase"},
		`"balsa del KEY" deletes a key, "balsa members remove" removes a member`},
	{[]string{"transaction", "cas"}, `"balsa txn" compares and writes atomically`},
	{[]string{"health", "ping", "info", "leader", "state", "stat", "ps"},
		`"balsa status" shows the cluster's health and its leader`},
	{[]string{"usage", "du", "hot", "slow"}, `"balsa top" shows usage by key prefix, and slow requests`},
	{[]string{"cluster", "nodes", "node", "peers", "servers"},
		`"balsa members" lists the members, "balsa status" shows their health`},
	{[]string{"start", "run", "serve", "daemon", "join"},
		`"balsa server" runs one member, "balsa dev" runs a local cluster`},
	{[]string{"stop", "shutdown"}, "stop a server with Ctrl-C or SIGTERM"},
	{[]string{"demo", "up", "quickstart"}, `"balsa dev" runs a local cluster`},
	{[]string{"transfer", "elect-leader"}, `"balsa move-leader ID|NAME" transfers leadership`},
	{[]string{"benchmark", "check"}, `"balsa bench" measures a cluster, "balsa status" shows its health`},
	{[]string{"defragment"}, "Balsa reclaims disk space automatically and needs no defragmentation"},
	{[]string{"save", "dump", "export"}, `"balsa snapshot save FILE" backs up a cluster`},
	{[]string{"restore", "import"}, `"balsa snapshot restore FILE" restores a backup into a new cluster`},
	{[]string{"observe", "subscribe", "follow", "tail"}, `"balsa watch KEY" streams changes`},
	{[]string{"ttl", "expire"},
		`"balsa lease grant TTL" creates a lease, "balsa put --lease ID KEY VALUE" attaches a key to it`},
	{[]string{"unlock"}, `a lock is released when the "balsa lock" that holds it exits`},
	{[]string{"login", "su"}, `"balsa --user NAME" before a command authenticates as that user`},
	{[]string{"passwd", "password"}, `"balsa user passwd NAME" changes a password`},
	{[]string{"users", "adduser", "useradd"}, `"balsa user list" lists the users, "balsa user add NAME" adds one`},
	{[]string{"roles", "grant", "permissions"},
		`"balsa role list" lists the roles, "balsa role grant-permission" gives a role access to keys`},
	{[]string{"cert", "certificate", "certificates", "tls", "ca", "pki"},
		`"balsa certs init" creates TLS certificates, "balsa certs" shows when they expire`},
	{[]string{"downgrade"}, "until the last member is upgraded, restart each member with the previous release"},
	{[]string{"make-mirror", "mirror"}, "mirroring is not supported"},

	{[]string{"backup save"},
		`"balsa snapshot save FILE" saves a snapshot, "balsa backup now" adds a backup to the archive`},
	{[]string{"backup status"}, `"balsa snapshot status FILE" checks a snapshot, "balsa backup list URL" lists an ` +
		`archive, "balsa status" shows the age of a cluster's backup`},
	{[]string{"members ls", "members show", "members status"},
		`"balsa members" lists the members, "balsa status" shows their health`},
	{[]string{"members rm", "members delete", "members del"}, `"balsa members remove ID|NAME" removes a member`},
	{[]string{"members join", "members create", "members new"}, `"balsa members add PEER-URL" adds a member`},
	{[]string{"members move-leader", "members leader"},
		`"balsa status" shows the leader, "balsa move-leader ID|NAME" transfers leadership`},
	{[]string{"lease ls", "lease show"}, `"balsa lease list" lists all leases, "balsa lease timetolive ID" shows one`},
	{[]string{"lease create", "lease new", "lease add"}, `"balsa lease grant TTL" creates a lease`},
	{[]string{"lease rm", "lease delete", "lease remove"}, `"balsa lease revoke ID" revokes a lease`},
	{[]string{"lease renew", "lease refresh"}, `"balsa lease keep-alive ID" renews a lease`},
	{[]string{"user ls", "user show"},
		`"balsa user list" lists the users, "balsa user get NAME" shows a user's roles`},
	{[]string{"user rm", "user del", "user remove"}, `"balsa user delete NAME" deletes a user`},
	{[]string{"user password", "user change-password"}, `"balsa user passwd NAME" changes a password`},
	{[]string{"user grant"}, `"balsa user grant-role NAME ROLE" grants a role to a user`},
	{[]string{"user revoke"}, `"balsa user revoke-role NAME ROLE" revokes a role from a user`},
	{[]string{"role ls", "role show"}, `"balsa role list" lists the roles, "balsa role get ROLE" shows one`},
	{[]string{"role rm", "role del", "role remove"}, `"balsa role delete ROLE" deletes a role`},
	{[]string{"role grant"}, `"balsa role grant-permission ROLE read KEY" gives a role read access to a key`},
	{[]string{"role revoke"}, `"balsa role revoke-permission ROLE KEY" revokes a permission from a role`},
	{[]string{"endpoint list", "endpoint ls"}, `"balsa members" lists the members and their URLs`},
}

func init() {
	for _, row := range alternativeRows {
		for _, word := range row.words {
			alternatives[word] = row.text
		}
	}
}
