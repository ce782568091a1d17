// Package conformance compares Balsa's server with the real etcd. It has only tests. It is a separate module, so that
// users of Balsa do not download etcd.
//
// Every test sends the same requests to one etcd 3.7 member and to the members of a Balsa cluster. It compares the
// responses field by field, and errors by code and text. etcd is the oracle: no test states the expected response.
//
// The cases are in testdata/kv, one request per line, and in testdata/http.txt for HTTP requests. There are also seeded
// random sequences. The first difference in a sequence is shrunk, and printed as a case. Streams are compared by what
// they deliver, not by how it is split into responses. The real etcdctl, 3.7 and 3.6, is run against both systems.
// Official clients put load on Balsa, and expect that no request fails.
//
// allowance_test.go lists the intended differences and their reasons.
//
// build.sh builds etcd and etcdctl once, from the Go module proxy; the tests call it. To search longer:
//
//	go test -run Random -seed 1000 -sequences 500
//
// A new test is valid if it passes with three etcd members in place of Balsa's:
//
//	go test -run RandomWatches -etcd-twice
package conformance
