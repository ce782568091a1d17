package rpc

import "time"

// testTimeout is how long a test waits for something that takes milliseconds on an idle host.
const testTimeout = 30 * time.Second
