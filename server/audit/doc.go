// Package audit writes a server's audit log: one line of JSON per request, in rotated files. This package is an
// implementation detail: it serves package server. Its API is kept compatible, but is not extended.
//
// Log.Add never waits for a disk. It puts the line into a buffer, and one goroutine writes what is there ten times a
// second. While a disk is full or slow the lines stay in the buffer. Once that is full, later lines are counted, and a
// line of the log says how many there were.
//
// Keys may have any bytes. In the log they are text on one line: a byte that cannot be printed is \xNN, and a backslash
// is doubled. So each key has a text of its own.
//
// A log line has no field for a value, a password or a token. An Entry is all that a caller can log.
package audit
