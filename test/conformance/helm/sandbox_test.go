package helm

import (
	"cmp"
	"debug/buildinfo"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// sandbox is what a file in deploy lets a process see and write.
type sandbox struct {
	layer            string   // a tar archive of the image's files
	only             []string // if set, the image has just these of them
	user, workingDir string
	isReadOnly       bool
	volumes          []string // writable
	dataDir          string
	serverFlags      string // from the manual, for this deployment only
}

func readFile(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	check(t, err)
	return string(text)
}

func mustRun(t *testing.T, args ...string) {
	if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", args, err, out)
	}
}

// findAll returns the pattern's group in each match.
func findAll(pattern, text string) (all []string) {
	for _, match := range regexp.MustCompile("(?m)"+pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, match[1])
	}
	return all
}

// buildImage builds the release image. The binary of the other tests may need a C library, which the image lacks.
func buildImage(t *testing.T) sandbox {
	dir := t.TempDir() + "/"
	binary := bin + "/balsa"
	info, err := buildinfo.ReadFile(binary)
	check(t, err)
	if !strings.Contains(info.String(), "CGO_ENABLED=0") {
		binary = dir + "balsa"
		mustRun(t, "env", "CGO_ENABLED=0", "go", "build", "-C", "../../..", "-ldflags=-s -w", "-o", dir, "./cmd/balsa")
	}
	mustRun(t, "go", "run", "-C", "../../../release", ".", "image", dir+"image.tar", "test", t.TempDir(), binary)
	mustRun(t, "tar", "-xf", dir+"image.tar", "-C", dir)
	var manifest []struct {
		Config string
		Layers []string
	}
	var image struct {
		Config struct{ User, WorkingDir string }
	}
	check(t, json.Unmarshal([]byte(readFile(t, dir+"manifest.json")), &manifest))
	check(t, json.Unmarshal([]byte(readFile(t, dir+manifest[0].Config)), &image))
	return sandbox{layer: dir + manifest[0].Layers[0], user: image.Config.User, workingDir: image.Config.WorkingDir}
}

// inPod applies the manifest of a pod or a StatefulSet.
func (s sandbox) inPod(t *testing.T, file string) sandbox {
	var o struct {
		Spec struct {
			podSpec
			Template *struct{ Spec podSpec }
		}
	}
	check(t, json.Unmarshal([]byte(mustTool(t, nil, "kubectl", "label", "--local", "-o", "json", "-f", file,
		"converted=json")), &o))
	spec := o.Spec.podSpec
	if o.Spec.Template != nil {
		spec = o.Spec.Template.Spec
	}
	if user := spec.SecurityContext.RunAsUser; user != nil {
		s.user = strconv.Itoa(*user)
	}
	c := spec.Containers[0]
	s.workingDir, s.isReadOnly = cmp.Or(c.WorkingDir, s.workingDir), c.SecurityContext.ReadOnlyRootFilesystem
	s.dataDir = findAll(`--data-dir=(\S+)`, strings.Join(slices.Concat(c.Command, c.Args), " "))[0]
	for _, m := range c.VolumeMounts {
		if !m.ReadOnly {
			s.volumes = append(s.volumes, m.MountPath)
		}
	}
	return s
}

// inCompose applies compose.yml, and reduces the files to those of the Dockerfile's image.
func (s sandbox) inCompose(t *testing.T) sandbox {
	image, compose := readFile(t, deployDir+"/docker/Dockerfile"), readFile(t, deployDir+"/docker/compose.yml")
	s.only = findAll(`^COPY --from.* /(\S+)$`, image)
	s.user, s.workingDir = findAll(`^USER (\d+)`, image)[0], findAll(`^WORKDIR (\S+)`, image)[1]
	s.dataDir = findAll(`ETCD_DATA_DIR=(\S+)`, image)[0]
	s.isReadOnly = strings.Contains(compose, "read_only: true")
	s.volumes = findAll(`(?:tmpfs: \["|volumes: \["n1:)([^:"]+)`, compose)
	return s
}

// inUnit applies the paths of the systemd unit.
func (s sandbox) inUnit(t *testing.T) sandbox {
	unit := readFile(t, deployDir+"/systemd/balsa.service")
	s.user, s.isReadOnly = "999", strings.Contains(unit, "\nProtectSystem=strict")
	s.dataDir, s.workingDir = findAll(`--fallback-data-dir=(\S+)`, unit)[0], "/tmp"
	for directive, parent := range map[string]string{"StateDirectory": "/var/lib/", "LogsDirectory": "/var/log/"} {
		for _, name := range findAll(`^`+directive+`=(\S+)`, unit) {
			s.volumes = append(s.volumes, parent+name)
		}
	}
	if strings.Contains(unit, "\nPrivateTmp=yes") {
		s.volumes = append(s.volumes, "/tmp")
	}
	s.serverFlags = findAll(`^balsa server( --audit-log \S+)`, readFile(t, "../../../docs/operate/security.md"))[0]
	return s
}

// create unpacks a container's files into root, and returns the arguments with which bubblewrap runs a command there.
func (s sandbox) create(t *testing.T, root, bucket string) []string {
	mustRun(t, append([]string{"tar", "--no-same-owner", "-xf", s.layer, "-C", root}, s.only...)...)
	args := []string{"--unshare-user", "--unshare-pid", "--die-with-parent", "--uid", s.user, "--gid", s.user,
		"--cap-drop", "ALL", "--bind", root, "/", "--proc", "/proc", "--dev", "/dev", "--bind", bucket, "/bucket",
		"--chdir", s.workingDir, "--clearenv", "--setenv", "PATH", "/usr/local/bin"}
	for _, volume := range s.volumes {
		check(t, os.MkdirAll(filepath.Join(root, volume), 0o700))
		args = append(args, "--bind", filepath.Join(root, volume), volume)
	}
	if s.isReadOnly {
		args = append(args, "--remount-ro", "/")
	}
	return args
}
