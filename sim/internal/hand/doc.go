// Package hand is what people do to a run between two of its steps: they cut a link, kill a member, lose a message,
// ask for a write.
//
// Start reading at the table deeds. A deed has a name and an object, as in kill.n2 or cut.n1/n2, so that a list of
// them is a few words that people can send each other. A run with the same seed, and the same deeds after the same
// steps, is the same run.
//
// People break things to see them hold. So nothing here may make a property fail that holds: a deed that no cluster
// could survive is rejected, with a reason. TestDeeds does deeds at random.
//
// # To add a deed
//
// Give it a row in deeds, and a function. What it draws comes from the deed's own source.
package hand
