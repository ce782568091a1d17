package budget

import "sync/atomic"

// OwnsProcess is set by a program that runs nothing but Balsa. Servers that are opened afterwards measure the whole
// heap, and may force garbage collections. Otherwise they are embedded, and count only their own memory.
var OwnsProcess atomic.Bool
