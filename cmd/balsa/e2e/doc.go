// Package e2e has the tests that run the whole program: in the test's process through package root, or as real
// processes that are killed and restarted. It is an implementation detail, with nothing to import.
package e2e
