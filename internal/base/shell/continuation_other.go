//go:build !windows

package shell

// Continuation separates two parts of a long command.
const Continuation = " \\\n    "
