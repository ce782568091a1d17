// Package play is an implementation detail of the playground: it runs a simulation of package sim step by step, for
// display in a web page. Applications do not need it. Its API may change in any release.
//
// A page opens a Run, gets Moments from its Player with On, and performs actions with Do. Moments carry the lines of
// the run's trace, which docs/internals/formats.md describes; nothing else is needed to draw them. To rewind, a page
// shows the Moments that it already has. To act at an earlier step, it reopens the same Run and repeats the actions up
// to that step, which reproduces the run.
//
// A Story is a scripted run, with narration that is triggered by events.
//
// The package does not depend on a browser. Package internal/page/play/wasm exposes it to one.
package play
