package released

import (
	"bytes"
	"fmt"
	"os/exec"
	"strings"
)

// Repository returns the root directory of the current source.
func Repository() (string, error) {
	top, err := Output("", "git", "rev-parse", "--show-toplevel")
	return strings.TrimSpace(top), err
}

// Output runs a program in dir, and returns its standard output.
func Output(dir, program string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", program, args[0], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(out), nil
}
