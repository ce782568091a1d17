package cli

// alternatives has words that people try although no command has such a name. It says which command does what they
// want, or that none does yet. It has no mistyped words: didYouMean finds those.
var alternatives = map[string]string{}

// Each row has the words, and what the program says to them.
var alternativeRows = []struct {
	words []string
	text  string
}{
	{[]string{"set", "write", "create", "insert", "update", "mk", "add"}, `"balsa put KEY VALUE" writes a key`},
	{[]string{"read", "cat", "show", "fetch", "find", "range"}, `"balsa get KEY" reads a key`},
	{[]string{"ls", "list", "keys", "dir", "scan"},
		`"balsa get --prefix --keys-only KEY" lists the keys that begin with KEY, all of them if it is ""`},
	{[]string{"count"},
		`"balsa get --prefix --count-only KEY" counts the keys that begin with KEY, all of them if it is ""`},
	{[]string{"rm", "remove", "unset", "erase"}, `"balsa del KEY" deletes a key, "balsa members remove" a member`},
	{[]string{"transaction", "cas"}, `"balsa txn" compares and writes in one step`},
	{[]string{"health", "ping", "info", "leader", "state", "stat", "ps"},
		`"balsa status" says how the cluster is, and who leads`},
	{[]string{"usage", "du", "hot", "slow"}, `"balsa top" says who uses the store, and what is slow`},
	{[]string{"cluster", "nodes", "node", "peers", "servers"},
		`"balsa members" lists the members, "balsa status" says how they are`},
	{[]string{"start", "run", "serve", "daemon", "join"},
		`"balsa server" runs one member, "balsa dev" a cluster to try things with`},
	{[]string{"stop", "shutdown"}, `a server stops upon Ctrl-C, or SIGTERM`},
	{[]string{"demo", "up", "quickstart"}, `"balsa dev" runs a cluster to try things with`},
	{[]string{"transfer", "elect-leader"}, `"balsa move-leader ID|NAME" lets another member lead`},
	{[]string{"benchmark", "check"}, `"balsa bench" measures a cluster, "balsa status" says how it is`},
	{[]string{"defragment"}, `Balsa gives space back by itself, and has nothing to defragment`},
	{[]string{"save", "dump", "export"}, `"balsa snapshot save FILE" saves all data of a cluster`},
	{[]string{"restore", "import"}, `"balsa snapshot restore FILE" begins a new cluster with saved data`},
	{[]string{"observe", "subscribe", "follow", "tail"}, `"balsa watch KEY" reports changes`},
	{[]string{"ttl", "expire"},
		`"balsa lease grant TTL" makes a lease, and "balsa put --lease ID KEY VALUE" a key that ends with it`},
	{[]string{"unlock"}, `a lock is released when the "balsa lock" that holds it ends`},
	{[]string{"login", "su"}, `"balsa --user NAME" before a command says who you are`},
	{[]string{"passwd", "password"}, `"balsa user passwd NAME" changes a password`},
	{[]string{"users", "adduser", "useradd"}, `"balsa user list" lists the users, "balsa user add NAME" adds one`},
	{[]string{"roles", "grant", "permissions"},
		`"balsa role list" lists the roles, "balsa role grant-permission" lets one read or write keys`},
	{[]string{"cert", "certificate", "certificates", "tls", "ca", "pki"},
		`"balsa certs init" makes certificates for TLS, "balsa certs" says when they end`},
	{[]string{"make-mirror", "mirror"}, `Balsa cannot mirror keys yet`},

	{[]string{"members ls", "members show", "members status"},
		`"balsa members" lists them, "balsa status" says how they are`},
	{[]string{"members rm", "members delete", "members del"}, `"balsa members remove ID|NAME" removes one`},
	{[]string{"members join", "members create", "members new"}, `"balsa members add PEER-URL" adds one`},
	{[]string{"members move-leader", "members leader"},
		`"balsa status" says who leads, "balsa move-leader ID|NAME" lets another member lead`},
	{[]string{"lease ls", "lease show"}, `"balsa lease list" lists all leases, "balsa lease timetolive ID" shows one`},
	{[]string{"lease create", "lease new", "lease add"}, `"balsa lease grant TTL" makes a lease`},
	{[]string{"lease rm", "lease delete", "lease remove"}, `"balsa lease revoke ID" ends a lease`},
	{[]string{"lease renew", "lease refresh"}, `"balsa lease keep-alive ID" renews a lease`},
	{[]string{"user ls", "user show"},
		`"balsa user list" lists the users, "balsa user get NAME" shows the roles of one`},
	{[]string{"user rm", "user del", "user remove"}, `"balsa user delete NAME" deletes a user`},
	{[]string{"user password", "user change-password"}, `"balsa user passwd NAME" changes a password`},
	{[]string{"user grant"}, `"balsa user grant-role NAME ROLE" gives a role to a user`},
	{[]string{"user revoke"}, `"balsa user revoke-role NAME ROLE" takes a role from a user`},
	{[]string{"role ls", "role show"}, `"balsa role list" lists the roles, "balsa role get ROLE" shows one`},
	{[]string{"role rm", "role del", "role remove"}, `"balsa role delete ROLE" deletes a role`},
	{[]string{"role grant"}, `"balsa role grant-permission ROLE read KEY" lets a role read a key`},
	{[]string{"role revoke"}, `"balsa role revoke-permission ROLE KEY" takes a permission from a role`},
	{[]string{"endpoint list", "endpoint ls"}, `"balsa members" lists the members and where they are reached`},
}

func init() {
	for _, row := range alternativeRows {
		for _, word := range row.words {
			alternatives[word] = row.text
		}
	}
}
