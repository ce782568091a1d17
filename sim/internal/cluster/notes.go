package cluster

// Notes is where other packages remember something of a member or of a run, without a field in Member or
// World for each idea. Member and World embed it. A package declares a struct of its own and a variable for it, and
// asks that variable:
//
//	var stalls = cluster.NewProcessNote[stall]()
//
//	stalls.Of(m).since = m.W.Now
//
// A note is a zero struct until somebody writes to it.
type Notes struct{ kept []any }

// Notebook returns the notes on a member or on a run.
func (n *Notes) Notebook() *Notes { return n }

// note says where each member's, or each run's, struct T is.
type note[T any] struct {
	at int // in Notes.kept, and in noteKinds
}

// noteKinds has an element for each note that was declared. It is true if the note ends with its member's process.
var noteKinds []bool

// NewNote declares a note that lasts as long as the member or the run that it is on. It is called for variables of
// packages alone: all notes must be declared before a run starts.
func NewNote[T any]() note[T] { return addNote[T](false) }

// NewProcessNote declares a note on a member that lasts as long as one process: the next one starts with a zero T.
func NewProcessNote[T any]() note[T] { return addNote[T](true) }

func addNote[T any](ofProcess bool) note[T] {
	noteKinds = append(noteKinds, ofProcess)
	return note[T]{at: len(noteKinds) - 1}
}

// Of returns the note on a member or on a run. Whatever is written to it is kept.
func (n note[T]) Of(on interface{ Notebook() *Notes }) *T {
	b := on.Notebook()
	if b.kept == nil {
		b.kept = make([]any, len(noteKinds))
	}
	if t, ok := b.kept[n.at].(*T); ok {
		return t
	}
	t := new(T)
	b.kept[n.at] = t
	return t
}

// endProcess forgets the notes on the process that has ended. It is called when the next one starts, so that the
// notes can still be read after a death.
func (n *Notes) endProcess() {
	for i := range n.kept {
		if noteKinds[i] {
			n.kept[i] = nil
		}
	}
}
