package balsa

import "io"

// askBytes is how much of a snapshot is written between two questions to Config.MaySnapshot.
const askBytes = 1 << 20

// askingWriter fails as soon as the snapshot that it writes may not go on.
type askingWriter struct {
	w              io.Writer
	may            func(written int64) error
	written, asked int64
	err            error // of may; all further writes fail with it
}

func (w *askingWriter) Write(b []byte) (int, error) {
	if w.err == nil && w.written-w.asked >= askBytes {
		w.err, w.asked = w.may(w.written), w.written
	}
	if w.err != nil {
		return 0, w.err
	}
	n, err := w.w.Write(b)
	w.written += int64(n)
	return n, err
}
