package osfile

import (
	"fmt"
	"io"
	"os"
)

// ReadLimited reads a file whose path a user has given, and rejects one that is larger than bytesMax. A wrong path
// could be that of a database, or of /dev/zero.
func ReadLimited(path string, bytesMax int) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, int64(bytesMax)+1))
	if err != nil {
		return nil, err
	}
	if len(b) > bytesMax {
		return nil, fmt.Errorf("%s has more than %d MiB: check the path", path, bytesMax>>20)
	}
	return b, nil
}
