//go:build !linux

package endpoint

// stopListening does nothing: only Linux can shut down a listening socket.
func stopListening(uintptr) {}
