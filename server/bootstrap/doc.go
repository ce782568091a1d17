// Package bootstrap determines at startup which member of which cluster a server is, and runs that member. This package
// is an implementation detail: it serves the balsa command. Its API is kept compatible, but is not extended. "balsa
// server" is this package plus flags. An application that embeds the server calls it in the same way:
//
//	member, err := bootstrap.Open(ctx, bootstrap.Config{
//		Server: server.Config{
//			Name: "n4", Dir: "data", ListenClients: []string{"10.0.0.4:2379"}, ListenPeer: "10.0.0.4:2380",
//		},
//		PeerURLs: []string{"http://10.0.0.4:2380"},
//		Join:     []string{"10.0.0.1:2379"},
//	})
//	...
//	err = member.Wait(ctx)
//
// # Startup rules
//
// An existing data directory takes precedence: the server is the member that owns it. The cluster and addresses in
// Config are then used only to find the other members. So every start after the first works in the same way, however
// the cluster and its addresses have changed.
//
// Without a data directory, this is the server's first start:
//
//	Join             the server is the member that the cluster has at this server's peer URLs, or a new one is added
//	Existing         the server is the member that the members of InitialCluster know at this server's peer URLs
//	otherwise        the server is one of the initial members of a new cluster, InitialCluster
//
// With Join, the server first looks for an existing member at its own URLs. So a start that was interrupted after the
// member was added resumes with that member.
//
// Two kinds of server are rejected. One is known to the cluster with a different data directory: it has lost that
// directory, and with it what it acknowledged. The other tries to bootstrap a cluster that already exists and does not
// include it.
//
// With Server.AutoReplace the first kind is not rejected: Open waits until the cluster has replaced the directory (see
// balsa.Replace), and does the same for an unusable one. If the error of Wait wraps balsa.ErrReplaced, call Open again.
//
// Ports and the data directory are checked first, and the membership is changed last. So a failed start does not leave
// behind a member that never runs.
package bootstrap
