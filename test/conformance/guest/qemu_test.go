package guest

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// responseTimeout bounds a boot or a script, in the host's time.
const responseTimeout = 15 * time.Minute

// These are the NVMe namespace IDs of the guest's disks besides its root.
const (
	uploadDisk = "2"
	spareDisk  = "3" // an empty ext4
)

var kernelArguments = []string{
	"root=PARTUUID=0000ba15-01 rootwait rw console=ttyS0 quiet",
	// The kernel's checks of its clocks are unreliable under emulation.
	"no_timer_check tsc=reliable nowatchdog",
	// These units would fail without udev and kernel modules.
	"systemd.mask=getty.target systemd.mask=systemd-modules-load.service",
	// These save time. With random addresses, qemu would translate a library again for each process.
	"norandmaps mitigations=off cryptomgr.notests init_on_alloc=0 audit=0 systemd.condition_first_boot=0",
}

// guest is a running virtual machine. Its second serial port leads to testdata/agent.
type guest struct {
	t         *testing.T
	dir       string // has the disks and the console's output
	qemu      *proctest.Process
	requests  io.Writer
	responses *bufio.Reader
}

// boot starts a guest from the unchanged image, with the deb under test in ./dist.
func boot(t *testing.T) *guest {
	proctest.Require(t)
	t.Parallel()
	deb, err := currentPackage()
	check(t, err)

	g := &guest{t: t, dir: t.TempDir()}
	runOnHost(t, "truncate", "--size=256M", g.path("upload.img"))
	runOnHost(t, "mke2fs", "-t", "ext4", g.path("spare.img"), "2G")
	g.start(qemuCommand(image(t)))
	t.Cleanup(g.logJournalIfFailed)
	g.awaitBoot()

	g.upload(deb, "dist/balsa-server_current_amd64.deb")
	return g
}

func qemuCommand(image string) *exec.Cmd {
	return exec.Command(
		"setpriv", "--pdeathsig", "KILL", // a test that times out runs no cleanup
		"qemu-system-x86_64", "-nodefaults", "-nic", "none", "-display", "none",
		"-accel", "tcg", "-cpu", "Westmere", "-m", "1024",
		"-icount", "shift=0", // the clock counts instructions, or a busy host would cause timeouts in the guest
		"-kernel", filepath.Join(image, "kernel"), "-append", strings.Join(kernelArguments, " "),
		"-drive", "if=none,id=root,format=raw,snapshot=on,file="+filepath.Join(image, "root.img"),
		"-drive", "if=none,id=upload,format=raw,file=upload.img",
		"-drive", "if=none,id=spare,format=raw,cache=unsafe,file=spare.img",
		"-device", "nvme,serial=guest",
		"-device", "nvme-ns,drive=root,nsid=1",
		"-device", "nvme-ns,drive=upload,nsid="+uploadDisk,
		"-device", "nvme-ns,drive=spare,nsid="+spareDisk,
		"-serial", "file:console", "-serial", "stdio")
}

func (g *guest) start(cmd *exec.Cmd) {
	cmd.Dir = g.dir
	stdin, err := cmd.StdinPipe()
	check(g.t, err)
	stdout, err := cmd.StdoutPipe()
	check(g.t, err)
	g.requests = stdin
	g.responses = bufio.NewReader(stdout)
	g.qemu = proctest.Start(g.t, cmd)
}

func (g *guest) path(name string) string { return filepath.Join(g.dir, name) }

// awaitBoot skips any response to the request for a reboot.
func (g *guest) awaitBoot() {
	for !strings.HasSuffix(g.receive(), "ready") {
	}
	g.run("systemctl is-system-running --wait")
}

func (g *guest) reboot() {
	g.send("systemctl reboot")
	g.awaitBoot()
}

// device returns the path of a disk. The kernel scans the disks concurrently, so their names vary between boots.
func (g *guest) device(namespaceID string) string {
	file := g.run("cd /sys/block; grep -lx " + namespaceID + " nvme0n*/nsid")
	return "/dev/" + filepath.Dir(file)
}

// upload copies a file from the host. The serial port would be too slow for a package.
func (g *guest) upload(source, target string) {
	info, err := os.Stat(source)
	check(g.t, err)
	runOnHost(g.t, "dd", "bs=1M", "conv=notrunc", "if="+source, "of="+g.path("upload.img"))
	g.run(fmt.Sprintf("dd status=none bs=1M count=%dB if=%s of=%s", info.Size(), g.device(uploadDisk), target))
}

// try runs a script as root, with bash -e, and returns its output and whether it has succeeded.
func (g *guest) try(script string) (output string, ok bool) {
	g.t.Helper()
	g.send(script)
	code, encoded, _ := strings.Cut(g.receive(), " ")
	decoded, err := base64.StdEncoding.DecodeString(encoded)
	check(g.t, err)
	output = strings.TrimSpace(string(decoded))
	g.t.Logf("$ %s\n%s", script, output)
	return output, code == "0"
}

func (g *guest) send(script string) {
	_, err := fmt.Fprintln(g.requests, base64.StdEncoding.EncodeToString([]byte(script)))
	check(g.t, err)
}

func (g *guest) receive() string {
	g.t.Helper()
	timer := time.AfterFunc(responseTimeout, g.qemu.Kill)
	defer timer.Stop()
	line, err := g.responses.ReadString('\n')
	if err != nil {
		console, _ := os.ReadFile(g.path("console")) // missing if qemu did not start
		g.t.Fatalf("qemu has exited, or the guest did not respond within %v: %v\n%s", responseTimeout, err, console)
	}
	return strings.TrimSpace(line)
}

func (g *guest) logJournalIfFailed() {
	if g.t.Failed() && !g.qemu.Exited() {
		g.try("systemctl --failed; journalctl -u balsa -u etcd -o cat -n 40")
	}
}
