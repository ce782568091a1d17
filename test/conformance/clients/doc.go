// Package clients runs etcd's clients for Node.js and Python against Balsa, directly and behind HAProxy. Each test also
// runs against etcd, so it demands nothing that etcd does not do.
//
// The tests need npm, and Debian's haproxy, python3-etcd3 and python3-etcd3gw. "bash .ci/run clients" installs them.
package clients
