// Package property is an implementation detail of the library: its tests that need a third-party module. Applications
// do not need it, and it has nothing to import. If the tests were in the library's packages, go mod tidy would add that
// module to every application.
package property
