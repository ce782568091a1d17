// Package server answers the etcd v3 API over a replicated kv.Store. Open starts one member of a cluster: its
// store, its balsa.Node, and a listener for each client address. gRPC and HTTP share a port.
//
// # What clients rely on
//
// Names, header fields, limits and error texts are those of etcd 3.7. Two rules are stricter than etcd's. A write
// is answered "request timed out" whenever its outcome is unknown, and with no other error that clients retry;
// every other error means that the write had no effect. A transaction without operations is linearizable.
//
// Some things have no field in etcd's messages, such as why a change of members was refused. They travel in the
// metadata of the calls: see MetadataForce and the constants after it.
//
// With TLS, clients can be asked for certificates: see Config.ClientTLS. While authentication is on, the table methods
// (admission.go) says who may do what.
//
// # The life of a put
//
//  1. sniffer (sniff.go) makes the handshake of TLS, if the address has it. Then it reads the first bytes of the new
//     connection and hands it to the gRPC server. A connection that speaks HTTP/1 goes to http.go instead. There a
//     put is a path below /v3/, and gateway.go makes a gRPC call of it.
//  2. answerCall (grpc.go) stands around each handler. mayAnswer (admission.go) refuses the call if this member must
//     not answer it, for example because it is a learner.
//  3. kvService.Put (kv.go) makes a kv.Command of the request.
//  4. member.propose (member.go) checks the command. mayWrite (quota.go) refuses it if an alarm forbids it or the
//     store or the disk is full. mayPropose (levels.go) refuses it if another member could not read it in the log.
//  5. balsa.Node.Propose replicates the command, and each member's kv.Store executes it.
//  6. Put makes the response from the store's answer. If something has failed, errors.go has the error that etcd
//     would send.
//  7. member.ended (grpc.go) counts the call for the metrics, and logs it if it was slow.
//
// A read skips steps 4 and 5. It waits in member.ready (ready.go) until this member is fresh enough.
//
// # The files
//
// How a member runs:
//
//	server.go       Open and Close, and what runs in between
//	config.go       the settings
//	identity.go     the ids of members and clusters
//	node.go         the replicated store: what the services need of it, and how it is opened
//	preflight.go    checks of a start that change nothing on disk
//	member.go       what all services share, and the way of every write
//	machine*.go     memory, disk and open files, as the operating system tells them
//	awaitroom.go    a member whose disk is full waits until it can start again
//	between.go      gRPC between the members' servers, through the peers' port
//
// How calls come in:
//
//	door.go         the addresses for clients, with and without TLS
//	sniff.go        tells gRPC from HTTP on one port
//	relay.go        gRPC calls of TLS clients that offer both h2 and http/1.1
//	connbudget.go   bounds the connections of all listeners together
//	connevict.go    which connection is closed at that limit
//	descriptors.go  how many file descriptors are left for connections
//	fewlines.go     what anybody can cause is in the log at a bounded rate
//	strangers.go    what is said to and of clients that are not let in
//	certends.go     the log and metrics say when certificates end
//	grpc.go         the gRPC server, and what happens around each call
//	debugroutes.go  which listeners serve /debug/
//	http.go         the HTTP server, and which hosts, pages and bodies it lets in
//	gateway.go      etcd's API in JSON, over HTTP
//	websocket.go    the same over websockets
//	caller.go       where a call's client is
//	client*.go      who is a client, and how much it may have: connections, calls, watches, unread answers
//	admission.go    which members answer which calls: a table of all methods and paths
//	ready.go        when this member is fresh enough for a read
//	streams.go      calls that last, and when they end
//	view.go         who leads and in which term, for the headers of responses
//	errors.go       which of etcd's errors a client sees
//	metadata.go     what etcd's messages have no field for
//
// KV and Watch:
//
//	kv.go           ranges, puts, deletes, transactions, compactions
//	rangestream.go  ranges in parts
//	convert.go      the store's answers as etcd's messages
//	compaction.go   automatic compaction, and the memory that it frees
//	watch.go        the streams of watchers; package watch has their events
//	watchmemory.go  the share of the memory budget for events and watchers, and a stream's wait for it
//
// Memory, and large answers:
//
//	memory.go       how much memory there is
//	budget.go       how much of it calls may hold
//	metered.go      charges the requests and responses of all methods
//	shed.go         which calls are refused when the memory gets short despite the budget
//	reserve.go      memory for a response is reserved before a read or a write
//	longkeys.go     long keys are rejected while the store holds too many of them in memory
//	rescans.go      transactions that scan the same keys too many times are rejected
//	manydeletes.go  with the store in memory, the tombstones of a large delete are charged, too
//	fullleases.go   with the store in memory, a lease takes no more keys than its end can delete
//	answer.go       ranges in the order of keys, which are read in pages
//	pager.go        reads a range by pages
//	parts.go        encodes such an answer in parts, while it is read
//	turns.go        large ranges leave processors to small requests
//	overhttp.go     charges what the gateway holds of a call
//	httpheaders.go  charges the headers of HTTP/1 while they arrive
//	httpbody.go     bounds and charges requests in JSON
//
// Lease, Lock and Election:
//
//	lease.go        the services, for clients and for other members
//	keepalive.go    streams of renewals
//	renew.go        renewals find the member that keeps the leases
//	renewrights.go  nobody renews through a member that does not know yet that users are needed
//	lessor.go       runs package lease, which decides when a lease ends
//	lock.go         locks for clients that do without etcd's recipe
//	election.go     elections for the same clients
//	queues.go       etcd's recipe, which the server follows for both
//
// Cluster:
//
//	cluster.go      adding, removing, promoting and moving members
//	members.go      the members as clients see them, and how a change is made
//	peerurls.go     URLs of peers: checked, and compared
//	publish.go      what members tell the cluster of themselves: names and URLs
//
// Maintenance and Auth:
//
//	maintenance.go  status, handing over the lead, defragmentation
//	alarm.go        alarms
//	quota.go        the limit of the store, and its alarm
//	disk.go         how much room the member needs on its disk, and its snapshots leave there
//	diskkeeper.go   what the member does when its disk gets full
//	hash.go         hashes of the data
//	corruption.go   compares the data of the members
//	snapshot.go     snapshots for clients
//	levels.go       raises the feature level once the members support it
//	downgrade*.go   holds the cluster at level 1, for a rollback to 0.1.0
//
// Users:
//
//	auth.go          users, roles and logins
//	authuser.go      who makes a call
//	authrights.go    what the user may do
//	authstream.go    the same for calls that last
//	authwatch.go     watches whose user loses a right
//	authqueues.go    what locks and elections read and write for a user
//	authlogin.go     passwords, which take long to check
//	authturns.go     clients take turns with them
//	authfailed.go    what operators are told of wrong passwords
//	authtoken.go     tokens, which take their place after a login
//	authsigner.go    how tokens are signed
//	authelsewhere.go tokens that were used at other members
//	authcert.go      certificates that say who a client is
//	autherrors.go    which of etcd's errors a client sees
//
// Who uses a member, and how it is:
//
//	usage.go        the service behind "balsa top"
//	states.go       how all members are, for people who look at the cluster in a browser
//	record.go       the service behind "balsa record"
//	prefixes.go     adds up keys by their prefixes
//	recentkeys.go   which keys were read and written in the last seconds
//	slow.go         the log of slow requests
//	audit*.go       the audit log: which calls, and what it has of them; package audit writes it
//	health.go       /health, /livez and /readyz
//	metrics.go      what is counted as it happens
//	metricscalls.go the same for calls
//	metricsread.go  what is read when somebody asks for the metrics
package server
