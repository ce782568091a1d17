// Package server is an advanced package that starts an etcd-compatible server from a typed Config. Use it in tests that
// need only the usual settings. Packages etcdtest, for tests, and embed, for programs, start the same server, and take
// every setting.
package server
