package manual

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

const balsaConfig = "etc/balsa/balsa.yaml"

// installUnit installs the shipped unit and configuration file, with more settings appended.
func (h *host) installUnit(settings string) {
	h.write("etc/systemd/system/balsa.service", readFile(h.t, repository+"/deploy/systemd/balsa.service"))
	h.write(balsaConfig, h.config(settings))
}

func (h *host) config(settings string) string {
	return h.substitute(h.adapt(readFile(h.t, repository+"/deploy/systemd/balsa.yaml"), h.n1) + settings)
}

// execStart returns the command of a unit, or "" if the unit is not installed.
func (h *host) execStart(unit string) string {
	text, _ := os.ReadFile(h.path("etc/systemd/system/" + unit + ".service"))
	return strings.TrimPrefix(regexp.MustCompile(`(?m)^ExecStart=.*`).FindString(string(text)), "ExecStart=")
}

func (h *host) systemctl(args []string) error {
	if len(args) < 2 || h.execStart(args[len(args)-1]) == "" {
		return fmt.Errorf("no installed unit in %q", args)
	}
	switch verb, unit := strings.Join(args[:len(args)-1], " "), args[len(args)-1]; verb {
	case "stop", "disable --now":
		h.stop()
		return nil
	case "restart":
		h.stop()
		return h.startUnit(unit)
	case "start", "enable --now":
		return h.startUnit(unit)
	default:
		return fmt.Errorf("the stand-in does not support %q", verb)
	}
}

// startUnit starts a unit of Type=notify, unless it is running, and waits until it reports that it is ready.
func (h *host) startUnit(unit string) error {
	if h.server != nil && !h.server.Exited() {
		return nil
	}
	dir, err := os.MkdirTemp("", "notify") // the path of h.root can be too long for a socket
	if err != nil {
		return err
	}
	h.t.Cleanup(func() { os.RemoveAll(dir) })
	socket, err := net.ListenPacket("unixgram", filepath.Join(dir, "socket"))
	if err != nil {
		return err
	}
	defer socket.Close()
	h.serve(h.execStart(unit), "NOTIFY_SOCKET="+socket.LocalAddr().String())
	message := make([]byte, 4096)
	for start := time.Now(); time.Since(start) < proctest.Timeout && !h.server.Exited(); {
		socket.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
		if n, _, err := socket.ReadFrom(message); err == nil && strings.Contains(string(message[:n]), "READY=1") {
			return nil
		}
	}
	return fmt.Errorf("%s did not become ready", unit)
}
