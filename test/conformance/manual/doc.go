// Package manual tests the procedures in docs/operate. It reads their code blocks, runs them in bash against real
// processes, and checks the result that each page promises. The tests have no copy of a page's commands.
//
// A host is a temporary directory and loopback addresses, which replace the paths and addresses of the examples. Its
// PATH has only balsa, etcd's tools, a few basic commands, and stand-ins for sudo and systemctl.
//
//	go test ./manual -run Manual/restore -v  # prints each command and its output
package manual
