package buildinfo

import (
	"runtime/debug"
	"testing"
)

func TestInstalledVersion(t *testing.T) {
	installed := debug.Module{Version: "v0.4.1", Sum: "h1:x"}
	for _, test := range []struct {
		linked string
		module debug.Module
		want   string
	}{
		{DevVersion, installed, "0.4.1"},
		{"1.2.3", installed, "1.2.3"},
		{DevVersion, debug.Module{Version: "(devel)"}, DevVersion},
		{DevVersion, debug.Module{Version: "v0.0.0-20261226000000-6dd8bd2+dirty"}, DevVersion},
	} {
		if got := installedVersion(test.linked, test.module); got != test.want {
			t.Errorf("linked as %s, module %+v: version %s, want %s", test.linked, test.module, got, test.want)
		}
	}
}

func TestVersionInAnApplication(t *testing.T) {
	own := debug.Module{Path: modulePath, Version: "v0.4.1", Sum: "h1:x"}
	application := debug.Module{Path: "example.com/app", Version: "v9.0.0", Sum: "h1:y"}
	if got := ownModule(&debug.BuildInfo{Main: application, Deps: []*debug.Module{&own}}); got != own {
		t.Errorf("%+v", got)
	}
}
