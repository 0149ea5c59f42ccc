// Package freeport reserves TCP ports for tests that must know a port before something listens on it.
//
// Closing a listener at port 0 does not do that: the kernel may give the same port to the next listener
// or connection of any process.
package freeport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"syscall"
	"testing"
)

// The range is below the default ephemeral ports of Linux and macOS, and above the tests' fixed ports.
const (
	first = 24000
	count = 6000
)

// Reserve returns a free TCP port. No other caller in any process gets it until the reservation is closed.
func Reserve(ctx context.Context) (port uint16, reservation io.Closer, err error) {
	for range 100 {
		port = first + rand.N[uint16](count)
		reservation, err = reserve(ctx, port)
		if err == nil {
			return port, reservation, nil
		}
	}
	return 0, nil, fmt.Errorf("no free port on loopback: %w", err)
}

// reserve holds the UDP port of the same number as a lock.
func reserve(ctx context.Context, port uint16) (io.Closer, error) {
	lock, err := new(net.ListenConfig).ListenPacket(ctx, "udp4", loopback(port))
	if err != nil {
		return nil, err
	}
	if err := checkFree(port); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

// checkFree fails if another program listens on the port. It binds the port without listening, because a
// child that another test forks meanwhile would keep a listener open until its exec.
func checkFree(port uint16) error {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		return err
	}
	syscall.CloseOnExec(fd)
	err = syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1)
	if err == nil {
		err = syscall.Bind(fd, &syscall.SockaddrInet4{Port: int(port)})
	}
	return errors.Join(err, syscall.Close(fd))
}

func loopback(port uint16) string { return fmt.Sprintf("127.0.0.1:%d", port) }

// Port reserves a port until the test ends.
func Port(tb testing.TB) uint16 {
	tb.Helper()
	port, reservation, err := Reserve(tb.Context())
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := reservation.Close(); err != nil {
			tb.Error(err)
		}
	})
	return port
}

// Addr is like Port, but returns 127.0.0.1:PORT.
func Addr(tb testing.TB) string {
	tb.Helper()
	return loopback(Port(tb))
}

// URL is like Port, but returns http://127.0.0.1:PORT.
func URL(tb testing.TB) string {
	tb.Helper()
	return "http://" + Addr(tb)
}
