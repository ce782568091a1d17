package shell

// Continuation separates two parts of a long command. The shells of Windows do not agree on how to continue a line.
const Continuation = " "
