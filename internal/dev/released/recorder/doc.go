// Package recorder makes the binary of a release write the fixtures of package released, and records how that binary
// starts on each. It has only tests, which internal/dev/released/add runs. They need Linux and strace.
//
// A scenario runs commands and causes faults, such as a flipped bit or a reverted directory. It never writes a marker
// file itself. To interrupt a command, it runs it one file operation at a time, and kills it as soon as the data
// directory has the fixture's markers.
//
// To add a fixture, add a scenario or a stage, and record it with the first release that has its files.
package recorder
