package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// connectionClients is the number of requests in flight, whatever the number of connections.
const connectionClients = 1000

// steadyRate is a load, in puts per second, that the server can sustain with any number of connections. At full speed,
// the cost of a put depends on how many others share its sync and system calls. At a fixed rate, the figures isolate
// the cost of the connections.
const steadyRate = 4000

// steadyName is the name of the series of Balsa at steadyRate.
var steadyName = fmt.Sprintf("Balsa at %s per second", number(steadyRate))

// runConnections measures the floor first. Then it builds the balsa binary, starts "balsa dev", and measures it with
// "balsa bench".
func (s *scale) runConnections(ctx context.Context) error {
	program, err := s.buildTree(ctx)
	if err != nil {
		return err
	}
	return cmp.Or(s.inDirectory(func(dir string) error { return s.measureFloor(ctx, program, dir) }),
		s.inDirectory(func(dir string) error { return s.measureDev(ctx, program, dir) }))
}

func (s *scale) measureDev(ctx context.Context, program, dir string) error {
	server, endpoints, err := startDev(ctx, program, dir)
	if err != nil {
		return err
	}
	err = s.measureConnections(ctx, balsaSystem.title, program, server, endpoints)
	if err == nil {
		err = s.measureConnections(ctx, steadyName, program, server, endpoints, "--rate", strconv.Itoa(steadyRate))
	}
	return errors.Join(err, server.Process.Signal(syscall.SIGTERM), server.Wait())
}

func (s *scale) measureFloor(ctx context.Context, program, dir string) error {
	floor, err := floorEngine(0)
	if err != nil {
		return err
	}
	ports, err := freePorts(2)
	if err != nil {
		return err
	}
	c, err := startServers(ctx, floor, dir, ports)
	if err != nil {
		return err
	}
	err = s.measureConnections(ctx, floor.name, program, c.members[0].cmd, c.members[0].address())
	return errors.Join(err, c.stop(syscall.SIGKILL))
}

// measureConnections measures a server over each number of connections. limits are further flags for "balsa
// bench".
func (s *scale) measureConnections(ctx context.Context, name, program string, server *exec.Cmd, endpoints string,
	limits ...string) error {
	for i, n := range connectionCounts {
		// The first run is a warm-up, in which the heap grows and the first connections are opened.
		if i == 0 {
			if _, err := benchServer(ctx, program, endpoints, n, "--duration", s.length.String()); err != nil {
				return err
			}
		}
		start := processCPU(server.Process.Pid)
		if _, err := benchServer(ctx, program, endpoints, n, "--total", "1"); err != nil {
			return fmt.Errorf("%d connections: %w", n, err)
		}
		before := processCPU(server.Process.Pid)
		connecting := before - start
		r, err := benchServer(ctx, program, endpoints, n, append(limits, "--duration", (2*s.length).String())...)
		if err != nil {
			return fmt.Errorf("%d connections: %w", n, err)
		}
		if r.Failed > 0 {
			return fmt.Errorf("%d connections: %v puts failed", n, r.Failed)
		}
		s.results.addAll(section{"1,000 clients put", float64(n), "connections"}, name, figures{
			valOps: r.PerSecond, valP50: r.Latency.P50, valP99: r.Latency.P99,
			valCPU: us(max(0, processCPU(server.Process.Pid)-before-connecting)) / max(r.Requests, 1),
		})
	}
	return nil
}

// freeDevPort returns a base port at which all ports of a three-member "balsa dev" are free. They are below the
// ephemeral port range, because this command opens thousands of connections.
func freeDevPort() (int, error) {
	var err error
	for range 1000 {
		port, taken := 10_000+rand.IntN(20_000), false
		for _, p := range []int{port, port + 1, port + 100, port + 101, port + 200, port + 201} {
			l, e := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", p))
			if e != nil {
				taken, err = true, e
				break
			}
			l.Close()
		}
		if !taken {
			return port, nil
		}
	}
	return 0, fmt.Errorf("no free ports for balsa dev: %w", err)
}

// startDev starts three members in one process, and returns when they are ready.
func startDev(ctx context.Context, program, dir string) (*exec.Cmd, string, error) {
	port, err := freeDevPort()
	if err != nil {
		return nil, "", err
	}
	cmd := exec.CommandContext(ctx, program, "dev", "--data-dir", filepath.Join(dir, "data"), "--client-port",
		strconv.Itoa(port), "--log-level", "info")
	said, err := cmd.StderrPipe()
	if err != nil {
		return nil, "", err
	}
	// This makes the output a pipe. balsa would mistake the null device for a terminal.
	cmd.Stdout = io.Discard
	if err := cmd.Start(); err != nil {
		return nil, "", err
	}
	late := time.AfterFunc(leaderTimeout, func() { cmd.Process.Kill() })
	defer late.Stop()
	var all bytes.Buffer
	for scanner := bufio.NewScanner(said); scanner.Scan(); {
		fmt.Fprintln(&all, scanner.Text())
		if strings.Contains(scanner.Text(), "cluster is ready") {
			go io.Copy(io.Discard, said)
			return cmd, fmt.Sprintf("127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d", port, port+100, port+200), nil
		}
	}
	return nil, "", fmt.Errorf("balsa dev exited: %w: %s", cmd.Wait(), &all)
}

// serverRun is the part of the report of "balsa bench" that is used here.
type serverRun struct {
	Requests  float64 `json:"requests"`
	PerSecond float64 `json:"perSecond"`
	Failed    float64 `json:"failed"`
	Latency   struct {
		P50 float64 `json:"p50"`
		P99 float64 `json:"p99"`
	} `json:"latencyMicroseconds"`
}

func benchServer(ctx context.Context, program, endpoints string, connections int, end ...string) (serverRun, error) {
	args := append([]string{"bench", "put", "--endpoints", endpoints, "--clients", strconv.Itoa(connectionClients),
		"--connections", strconv.Itoa(connections), "--write-out", "json"}, end...)
	cmd := exec.CommandContext(ctx, program, args...)
	var said bytes.Buffer
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		return serverRun{}, fmt.Errorf("balsa bench: %w: %s", err, bytes.TrimSpace(said.Bytes()))
	}
	var r struct {
		Operations []serverRun `json:"operations"`
	}
	if err := json.Unmarshal(out, &r); err != nil || len(r.Operations) != 1 {
		return serverRun{}, fmt.Errorf("balsa bench wrote %s: %w", out, err)
	}
	return r.Operations[0], nil
}

// clockTicks is USER_HZ, the number of ticks per second in which Linux reports CPU time. It is the same everywhere.
const clockTicks = 100

// processCPU returns a process's total CPU time. It is zero if there is no /proc.
func processCPU(pid int) time.Duration {
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	_, rest, _ := strings.Cut(string(b), ") ") // the name can contain anything
	fields := strings.Fields(rest)
	if len(fields) < 13 {
		return 0
	}
	user, _ := strconv.ParseInt(fields[11], 10, 64)
	system, _ := strconv.ParseInt(fields[12], 10, 64)
	return time.Duration(user+system) * time.Second / clockTicks
}
