package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// linkedPackage is the part of the output of "go list -json" that locates a package's licenses.
type linkedPackage struct {
	Dir    string
	Module *struct { // nil for the standard library
		Path, Version, Dir string
		Main               bool
	}
}

func writeNotices(root, file string) error {
	var linked []linkedPackage
	for _, system := range []string{"linux", "darwin", "windows"} {
		for _, arch := range []string{"amd64", "arm64"} {
			packages, err := listPackages(root, system, arch)
			if err != nil {
				return err
			}
			linked = append(linked, packages...)
		}
	}
	goroot, err := exec.Command("go", "-C", root, "env", "GOROOT").Output()
	if err != nil {
		return fmt.Errorf("go env GOROOT: %w", err)
	}
	vendored, err := filepath.Glob(filepath.Join(root, "internal/page/live/static/vendor/*.LICENSE"))
	if err != nil {
		return err
	}
	text, err := notices(linked, strings.TrimSpace(string(goroot)), vendored)
	if err != nil {
		return err
	}
	return os.WriteFile(file, text, 0o644)
}

func listPackages(root, system, arch string) (all []linkedPackage, err error) {
	list := exec.Command("go", "list", "-deps", "-json=Dir,Module", "./cmd/balsa")
	list.Dir, list.Stderr = root, os.Stderr
	list.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+system, "GOARCH="+arch)
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list for %s/%s: %w", system, arch, err)
	}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p linkedPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}
		all = append(all, p)
	}
	return all, nil
}

// notices returns the texts of all licenses that cover the packages. A package without one is an error. vendored
// are the license files of the web console's JavaScript libraries.
func notices(linked []linkedPackage, goroot string, vendored []string) ([]byte, error) {
	paths := map[string]string{} // keyed by heading
	for _, file := range vendored {
		paths[strings.TrimSuffix(filepath.Base(file), ".LICENSE")+": LICENSE"] = file
	}
	for _, p := range linked {
		name, top := "Go", goroot
		if p.Module != nil {
			if p.Module.Main {
				continue
			}
			name, top = p.Module.Path+" "+p.Module.Version, p.Module.Dir
		}
		files, err := licenseFiles(top, p.Dir)
		if err != nil {
			return nil, err
		}
		if len(files) == 0 {
			return nil, fmt.Errorf("%s has no license file in %s: check that it may be distributed", name, top)
		}
		for _, file := range files {
			paths[name+": "+filepath.ToSlash(file)] = filepath.Join(top, file)
		}
	}
	out := []byte("The balsa binary contains the following third-party software.\n")
	for _, heading := range slices.Sorted(maps.Keys(paths)) {
		text, err := os.ReadFile(paths[heading])
		if err != nil {
			return nil, err
		}
		out = fmt.Appendf(out, "\n%s\n%s\n%[1]s\n\n%[3]s\n", strings.Repeat("=", 80), heading, bytes.TrimSpace(text))
	}
	return out, nil
}

var licenseName = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice|patents)([-_]\w+)?(\.(md|txt))?$`)

// licenseFiles returns the license files in dir and its parents up to top, relative to top. Code that a module has
// copied from another one has its own license in a subdirectory.
func licenseFiles(top, dir string) (files []string, err error) {
	if dir, err = filepath.Rel(top, dir); err != nil {
		return nil, err
	}
	for ; ; dir = filepath.Dir(dir) {
		entries, err := os.ReadDir(filepath.Join(top, dir))
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if !e.IsDir() && licenseName.MatchString(e.Name()) {
				files = append(files, filepath.Join(dir, e.Name()))
			}
		}
		if dir == "." {
			return files, nil
		}
	}
}
