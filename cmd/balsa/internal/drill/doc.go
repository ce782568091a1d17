// Package drill tests whole servers under random sequences of operator actions. It has only tests: see
// docs/internals/drills.md, and the promises that they check in docs/guarantees.md.
//
// A drill runs "balsa server" and the other commands as goroutines of one process, in a testing/synctest bubble. The
// network is memnet, and the archive is an S3 mock on it. The disks are real directories behind package simdisk.
package drill
