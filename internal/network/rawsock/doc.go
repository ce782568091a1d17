// Package rawsock reads and writes TCP sockets without telling Go's scheduler that a system call may block.
//
// A socket of package net never blocks, but each ordinary system call wakes the runtime's monitor thread, which then
// polls every 20 us and hands CPUs to other threads. That is a tenth of a server's CPU for linearizable reads.
package rawsock
