// Package conformance compares Balsa's server with the real etcd. It has only tests. It is a module of its own, so that
// users of Balsa do not download etcd.
//
// Every test sends the same requests to one member of etcd 3.7 and to the members of a cluster of Balsa. It
// compares the answers field by field, and errors with their code and text. etcd is the oracle: no test says what
// the answer should be.
//
// The cases are in testdata/kv, one request a line, and in testdata/http.txt for requests over HTTP. Random
// sequences from a seed follow. The first difference in a sequence is shrunk, and printed in the form of a case.
// Streams are compared by what they deliver, not by how it is cut into responses. The real etcdctl, 3.7 and 3.6,
// is run against both systems. Official clients put load on Balsa, and expect that no request fails.
//
// Where Balsa differs on purpose, allowance_test.go says where and why.
//
// build.sh builds etcd and etcdctl once, from the Go module proxy; the tests call it. To search longer:
//
//	go test -run Random -seed 1000 -sequences 500
//
// A new test is right if it passes with three members of etcd in the place of Balsa's:
//
//	go test -run RandomWatches -etcd-twice
package conformance
