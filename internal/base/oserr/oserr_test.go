package oserr

import (
	"fmt"
	"net"
	"os"
	"runtime"
	"syscall"
	"testing"
)

func TestErrorsOfThisSystem(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := listener.Addr().String()
	_, errInUse := net.Listen("tcp", address)
	_, errForeign := net.Listen("tcp", "192.0.2.1:0") // reserved for documentation, so no host has it
	listener.Close()
	_, errRefused := net.Dial("tcp", address)
	errs := map[syscall.Errno]error{
		syscall.EADDRINUSE: errInUse, syscall.EADDRNOTAVAIL: errForeign, syscall.ECONNREFUSED: errRefused,
	}
	if errForeign == nil { // a host may be configured to bind any address
		delete(errs, syscall.EADDRNOTAVAIL)
	}
	for cause, err := range errs {
		for other := range errs {
			if Is(err, other) != (other == cause) {
				t.Errorf("Is(%v, %v) is %v", err, other, Is(err, other))
			}
		}
	}
}

func TestIsDiskFull(t *testing.T) {
	for code, want := range map[syscall.Errno]bool{
		syscall.ENOSPC: true, syscall.EDQUOT: true, syscall.EIO: false,
		112: runtime.GOOS == "windows", // ERROR_DISK_FULL
	} {
		err := fmt.Errorf("wal: %w", &os.PathError{Op: "write", Path: "segment", Err: code})
		if IsDiskFull(err) != want {
			t.Errorf("IsDiskFull(%v) is %v", err, !want)
		}
	}
}
