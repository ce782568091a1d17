package cgroup

import (
	"os"
	"strings"
	"testing"
)

func TestMemoryDir(t *testing.T) {
	for memberships, want := range map[string]string{
		"0::/user.slice/a:b\n":                 "/sys/fs/cgroup/user.slice/a:b",
		"0::/other\n4:memory:/job\n1:cpu:/x\n": "/sys/fs/cgroup/memory/job",
	} {
		if got := memoryDir(memberships); got != want {
			t.Errorf("%q: got %s, want %s", memberships, got, want)
		}
	}
}

func TestNotDelegated(t *testing.T) {
	parent := t.TempDir()
	if _, err := New(parent); err == nil || !strings.Contains(err.Error(), "does not delegate") {
		t.Errorf("got %v", err)
	}
	if left, _ := os.ReadDir(parent); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}
