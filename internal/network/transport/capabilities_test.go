package transport

import "github.com/balsa-raft/balsa/internal/capability"

// This is in a test file, because package capability would link storage code into the transport.
var _ capability.GetHandler = (*listener)(nil)
