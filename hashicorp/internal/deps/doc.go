// Package deps is empty. In a release it is a module, whose go.mod has the importer's requirements: see ADR 44. Go
// reads that file only for an application that imports this package.
package deps
