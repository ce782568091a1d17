package cli

import (
	"os"
	"testing"
)

// TestNullDeviceIsNoTerminal: if the null device counted as a terminal, output meant only for terminals would be lost.
func TestNullDeviceIsNoTerminal(t *testing.T) {
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	if isTerminal(null) {
		t.Errorf("%s is taken for a terminal", os.DevNull)
	}
}
