package etcdtest

// Without this import, an application would get the latest version of each third-party module, not the tested one.
import _ "github.com/balsa-raft/balsa/internal/deps"
