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
// # The rules
//
// If there is a data folder, it decides: the server is the member to which the folder belongs. Whatever Config
// says about the cluster and about addresses is then only where to look for the other members. So every start
// after the first works in the same way, whatever has happened to the cluster and its addresses meanwhile.
//
// Without a data folder, it is the server's first start:
//
//	Join             the server is the member that the cluster has at this server's peer URLs, or a new one is added
//	Existing         the server is the member that the members of InitialCluster know at this server's peer URLs
//	otherwise        the server is one of the first members of a new cluster, InitialCluster
//
// With Join, the server first asks for a member at its own URLs. So a start that was interrupted after the member
// was added goes on with that member.
//
// Two servers are refused. One is known to the cluster with another data folder: it has lost that folder, and so
// has forgotten what it acknowledged. The other begins a cluster that exists already and has no place for this
// server.
//
// Ports and the data folder are checked first, and the cluster is changed last. So a start that fails does not
// leave a member in the cluster that never comes.
package bootstrap
