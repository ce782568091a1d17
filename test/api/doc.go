// Package api holds the black-box tests of package balsa. They use only its exported API, as an application does. The
// package is an implementation detail, with nothing to import.
package api
