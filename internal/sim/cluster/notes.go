package cluster

// Notes lets other packages attach state to a member or a run, without adding fields to Member or World. Both embed it.
// A package declares its own struct and a variable for it, and accesses the state through that variable:
//
//	var stalls = cluster.NewProcessNote[stall]()
//
//	stalls.Of(m).since = m.W.Now
//
// A note starts as a zero struct.
type Notes struct{ values []any }

// Notebook returns the notes on a member or on a run.
func (n *Notes) Notebook() *Notes { return n }

// note is the key for a struct T on each member or run.
type note[T any] struct {
	index int // into Notes.values and noteKinds
}

// noteKinds has an element for each declared note, which is true if the note lasts only as long as a process.
var noteKinds []bool

// NewNote declares a note that lasts as long as its member or run. Call it only to initialize a package variable: all
// notes must be declared before a run starts.
func NewNote[T any]() note[T] { return addNote[T](false) }

// NewProcessNote declares a note on a member that lasts as long as one process: the next one starts with a zero T.
func NewProcessNote[T any]() note[T] { return addNote[T](true) }

func addNote[T any](perProcess bool) note[T] {
	noteKinds = append(noteKinds, perProcess)
	return note[T]{index: len(noteKinds) - 1}
}

// Of returns a pointer to the note on a member or a run, and creates it on first use.
func (n note[T]) Of(on interface{ Notebook() *Notes }) *T {
	b := on.Notebook()
	if b.values == nil {
		b.values = make([]any, len(noteKinds))
	}
	if t, ok := b.values[n.index].(*T); ok {
		return t
	}
	t := new(T)
	b.values[n.index] = t
	return t
}

// resetProcessNotes drops the notes of the previous process. It is called when the next one starts, so that the notes
// can still be read after a death.
func (n *Notes) resetProcessNotes() {
	for i := range n.values {
		if noteKinds[i] {
			n.values[i] = nil
		}
	}
}
