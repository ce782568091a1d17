// Package server is an advanced package that serves the etcd v3 API from a replicated kv.Store. Use it only to embed
// the server with more control than package embed gives. To replicate your own state machine, use package balsa. To run
// a server, use the balsa binary.
//
// [Open] starts one member of a cluster: its store, its Raft node, and a listener for each client address. gRPC and
// HTTP share a port.
//
// # Compatibility with etcd
//
// Names, header fields, limits and error texts are those of etcd 3.7. Two rules are stricter than etcd's. A write whose
// outcome is unknown always fails with "request timed out", never with an error that clients retry; every other error
// means that the write had no effect. A transaction without operations is linearizable.
//
// What etcd's messages have no field for, such as the reason for a rejected membership change, is sent as gRPC
// metadata, under keys that start with "balsa-".
//
// # Process-wide state
//
// A server does not exit, handle signals or tune the garbage collector, and counts only its own memory. It
// registers no flags, metrics or HTTP handlers. Its protobuf messages are under the name balsa, so a program can link
// etcd's server too. Two of its dependencies add to http.DefaultServeMux: gRPC adds /debug/requests and /debug/events,
// and Prometheus's client adds /debug/vars.
//
// The package registers a gzip compressor with gRPC, unless the program has its own.
//
// This package only converts and wraps. The implementation is under internal/server: start at package instance.
package server
