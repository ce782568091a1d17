// Package guest tests the deb under a real systemd. Each test boots Debian 13 in qemu, without a network device, and
// runs the code blocks of the manual there. See docs/internals/testing.md.
//
//	go test ./guest -timeout 2h -run Upgrade -v  # prints each command and its output
package guest
