package added

import "time"

var started = time.Now() // want "time.Now is the real clock"
