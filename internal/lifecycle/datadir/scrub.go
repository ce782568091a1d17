package datadir

import "time"

// DefaultScrubInterval is how often a member verifies the checksums of its files and backups by default.
const DefaultScrubInterval = 24 * time.Hour
