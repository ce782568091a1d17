package member

import "time"

// patience is how long a test waits for something that takes milliseconds on an idle host.
const patience = 30 * time.Second
