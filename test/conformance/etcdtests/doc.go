// Package etcdtests runs etcd's own end-to-end tests of TLS and authentication against Balsa, unchanged. They come with
// etcd's module, which is built here. They run "balsa server" in place of etcd: see adapter_test.go. The package has
// only tests, and is a separate module because etcd's tests have many dependencies.
//
// etcd's tests use the ports from 20000 on, so a host can run only one instance at a time. Each test runs in its own
// process, because a failure makes etcd skip all remaining tests.
//
//	go test -v                             # all of them
//	go test -v -run 'TestEtcds/e2e/CtlV3'  # some
//
// Omitted are the tests of etcd's command line, proxies and logs; EtcdPeerLocalAddr, which needs a second host address;
// CtlV3AuthCertCN and CtlV3AuthCertCNAndUsername, which add a user with an empty password;
// and CtlV3AuthCertCNWithWithConcurrentOperation, which starts 400 processes in 40 seconds: TestCertificates in package
// server does the same with one.
package etcdtests
