package restoremethod

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"
)

func readNothing(io.Reader) error { return nil }

func skipAll(r io.Reader) error { _, err := io.Copy(io.Discard, r); return err }

func readValue(r io.Reader) error { return json.NewDecoder(r).Decode(new(any)) }

func readLine(r io.Reader) error {
	_, err := bufio.NewReader(r).ReadString('\n')
	return err
}

func scanCarelessly(r io.Reader) error {
	for lines := bufio.NewScanner(r); lines.Scan(); {
	}
	return nil
}

func readBytes(n int64) func(io.Reader) error {
	return func(r io.Reader) error { _, err := io.CopyN(io.Discard, r, n); return err }
}

func TestRequireRead(t *testing.T) {
	x := func(n int) string { return strings.Repeat("x", n) }
	for name, test := range map[string]struct {
		snapshot string
		restore  func(io.Reader) error
		want     string
	}{
		"no state":           {"", readNothing, ""},
		"a newline":          {"[1]\n", readValue, ""},
		"white space":        {"[1]" + strings.Repeat(" ", paddingBytesMax), readBytes(3), ""},
		"a trailer":          {x(8 + trailerBytesMax), readBytes(8), ""},
		"a buffered trailer": {"a\n" + x(trailerBytesMax), readLine, ""},
		"all lines":          {x(1000) + "\n" + x(1000), scanCarelessly, ""},
		"an explicit skip":   {x(1 << 20), skipAll, ""},

		"an empty method":       {"1", readNothing, "did not read the snapshot"},
		"more than a trailer":   {x(8 + tailBytes), readBytes(8), "it read 8 bytes, and left the rest"},
		"state in a buffer":     {"a\n" + x(tailBytes), readLine, "left the rest"},
		"a second value":        {`[1] "` + x(100) + `"`, readValue, "left the rest"},
		"a long line":           {"a\n" + x(bufio.MaxScanTokenSize+100), scanCarelessly, "left the rest"},
		"zeros":                 {string(make([]byte, 1000)), readBytes(8), "left the rest"},
		"blocks of zeros":       {string(make([]byte, 4096)), readBytes(8), "left the rest"},
		"state after the space": {"[1]" + strings.Repeat(" ", 2000) + "[2]", readBytes(3), "left the rest"},
	} {
		err := RequireRead(strings.NewReader(test.snapshot), test.restore)
		if test.want == "" && err == nil {
			continue
		}
		if test.want == "" || !errors.Is(err, ErrIncomplete) || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %q", name, err, test.want)
		}
	}
}

func TestReadErrors(t *testing.T) {
	broken := errors.New("broken")
	cut := func() io.Reader { return io.MultiReader(strings.NewReader("a\n"), iotest.ErrReader(broken)) }
	if err := RequireRead(cut(), scanCarelessly); !errors.Is(err, ErrIncomplete) || !errors.Is(err, broken) {
		t.Errorf("an ignored error: %v", err)
	}
	if err := RequireRead(cut(), readBytes(3)); err != broken {
		t.Errorf("a returned error: %v", err)
	}
}

// TestDecodersLeaveTrailers: whether a correct restore passes must not depend on the size of the state.
func TestDecodersLeaveTrailers(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 60 {
		value := []byte("[0")
		for range random.IntN(1 << random.IntN(14)) {
			value = strconv.AppendUint(append(value, ','), random.Uint64(), 10)
		}
		value = append(value, "]\n"...)
		var zipped, archived bytes.Buffer
		z, a := gzip.NewWriter(&zipped), tar.NewWriter(&archived)
		a.WriteHeader(&tar.Header{Name: "state", Size: int64(len(value))})
		io.MultiWriter(z, a).Write(value)
		err := errors.Join(z.Close(), a.Close(), RequireRead(&zipped, func(r io.Reader) error {
			z, err := gzip.NewReader(r)
			return errors.Join(err, readValue(z))
		}), RequireRead(&archived, func(r io.Reader) error {
			a := tar.NewReader(r)
			_, err := a.Next()
			return errors.Join(err, readBytes(int64(len(value)))(a))
		}))
		if err != nil {
			t.Errorf("%d bytes: %v", len(value), err)
		}
	}
}

func TestReaderIsFaithful(t *testing.T) {
	for _, size := range []int{0, 1, tailBytes, tailBytes + 1, bufferBytes, 2*bufferBytes + 7} {
		state := make([]byte, size)
		rand.NewChaCha8([32]byte{}).Read(state)
		err := RequireRead(bytes.NewReader(state), func(r io.Reader) error { return iotest.TestReader(r, state) })
		if err != nil {
			t.Errorf("%d bytes: %.200v", size, err)
		}
	}
}
