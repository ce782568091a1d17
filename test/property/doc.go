// Package property has the tests of the library's packages that need a third-party module. In those packages, go mod
// tidy would add that module to every application.
package property
