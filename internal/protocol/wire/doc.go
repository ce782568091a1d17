// Package wire has the binary encodings of a member. It encodes entries, in the WAL and in messages; WAL records;
// packets, which are messages with their group; and the hello, the handshake that opens a peer connection.
//
// The encodings must stay compatible with existing files, and with members that are not upgraded yet. Golden vectors in
// testdata enforce that: existing bytes never change their meaning, so a change needs a new kind, flag or Version.
//
// Encoders append to the caller's slice and cannot fail, because their input is trusted. Decoders read bytes from a
// disk or an untrusted peer. They check a length before they allocate, accept only the canonical encoding (so equal
// values have equal bytes), and allocate at most about sixteen bytes per byte of input. Their results alias the input,
// so neither may be modified afterwards.
//
// Integers are unsigned varints in their shortest form, unless a width is given; fixed-width integers are
// little-endian. docs/internals/formats.md has the tables.
package wire
