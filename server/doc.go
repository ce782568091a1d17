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
package server
