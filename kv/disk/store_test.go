package disk

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/internal/long"
)

// TestStore runs those tests of package kv that have to do with a disk, with this package's. They stand there, beside
// the model of a store.
func TestStore(t *testing.T) {
	long.Test(t)
	args := []string{"-run", "OnDisk|DuringApply|RightsComeFirst", "-sim.seeds=50"}
	want := []string{"TestOnDisk", "TestSimulatedOnDisk", "TestReadersDuringApply"}
	if raced { // only what has several goroutines: the others take minutes then, and nothing is found in them
		args = append(args, "-race", "-skip", "^(TestOnDisk|TestSimulatedOnDisk)$")
		want = want[2:]
	}
	testWithPebble(t, "kv", args, want)
}

// TestServer runs the tests of package server with all members' keys on disk.
func TestServer(t *testing.T) {
	long.Test(t)
	if raced {
		t.Skip("the server's tests run with the race detector by themselves, and TestStore does")
	}
	// That one needs a member that knows nothing at its start.
	args := []string{"-parallel", "4", "-skip", "^TestStrangersAfterAStart$"}
	testWithPebble(t, "server", args, []string{"TestKeysAreOnDisk", "TestLargeRanges", "TestReleasedFolders"})
}

// testWithPebble runs the tests of a package that may not import this one. They are given the disk by a file of
// testdata, which is among theirs only for this run. The tests that are wanted must have passed.
func testWithPebble(t *testing.T, pkg string, args, want []string) {
	given, err := filepath.Abs(filepath.Join("testdata", pkg+"_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	dir, err := filepath.Abs(filepath.Join("..", "..", pkg))
	if err != nil {
		t.Fatal(err)
	}
	b, err := json.Marshal(map[string]map[string]string{"Replace": {filepath.Join(dir, "pebble_test.go"): given}})
	if err != nil {
		t.Fatal(err)
	}
	overlay := filepath.Join(t.TempDir(), "overlay.json")
	if err := os.WriteFile(overlay, b, 0o600); err != nil {
		t.Fatal(err)
	}
	args = append([]string{"test", dir, "-count=1", "-v", "-vet=off", "-overlay", overlay}, args...)
	out, err := exec.Command("go", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, test := range want {
		if !bytes.Contains(out, []byte("--- PASS: "+test+" ")) {
			t.Errorf("%s has not run:\n%s", test, out)
		}
	}
}
