// Package play runs a simulation of package sim step by step, for display in a web page. This package is an
// implementation detail: it serves the playground. Its API is kept compatible, but is not extended.
//
// A page opens a Run, takes Moments from its Player with On, and acts with Do. Moments have the lines of the run's
// trace, which docs/internals/formats.md describes, and nothing else is needed to draw them. To go back, a page shows
// what it has again. To act there, it opens the same Run once more, with the deeds until then: the same run comes of
// it.
//
// A Story is a run of its own, with words that come when something happens.
//
// The package knows nothing of browsers. Package page/play/wasm gives it to one.
package play
