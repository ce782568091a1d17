// Package audit is the server's audit log. An Auditor decides which calls go into it, and what their entries contain.
// A Log writes one line of JSON per entry, in rotated files.
//
// Log.Add never blocks on the disk. It appends the line to a buffer, which one goroutine flushes ten times per second.
// While the disk is full or slow, lines stay in the buffer. Once the buffer is full, further lines are dropped, and a
// log line reports how many.
//
// Keys may contain any bytes, and are escaped unambiguously on one line: an unprintable byte becomes \xNN, and a
// backslash is doubled.
//
// A log line has no field for a value, a password or a token. An Entry is all that a caller can log.
package audit
