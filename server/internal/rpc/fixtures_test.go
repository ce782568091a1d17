package rpc

import "time"

// patience is how long a test waits for something that takes milliseconds on a machine with time for it.
const patience = 30 * time.Second
