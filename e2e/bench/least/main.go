//go:build e2e && linux

// Command least is the floor for this protocol and these writes. It links etcd's client and etcd's log, makes the
// file-system calls of a script, and asks each peer five times over one connection: for its plan, its
// disk ID, its proposal, its commit, and once after the release. It reads no configuration, asks no DNS
// server, examines no directory and decides nothing.
//
//	least [SCRIPT DIR [http|https CA CERT KEY OWN_ADDRESS PEER_ADDRESS...]]
package main

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"runtime/debug"
	"sync"
	"syscall"
	"time"

	_ "go.etcd.io/etcd/client/v3"
	_ "go.etcd.io/etcd/server/v3/storage/wal"

	"github.com/etcdinit/etcdinit/e2e/bench/internal/replay"
)

const roundsBefore, roundsAfter, answerSize = 3, 2, 512

func main() {
	var err error
	switch args := os.Args[1:]; {
	case len(args) == 2:
		err = replay.Run(args[0], args[1])
	case len(args) > 2:
		err = meet(args[2], args[3:6], args[6], args[7:], func() error { return replay.Run(args[0], args[1]) })
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "least:", err)
		os.Exit(1)
	}
}

// meet makes the rounds with the writes between them, and ends when all peers have made theirs.
func meet(scheme string, files []string, own string, peers []string, write func() error) error {
	if len(peers) >= 9 {
		debug.SetGCPercent(50) // like etcdinit
	}
	l, err := net.Listen("tcp", own)
	if err != nil {
		return err
	}
	var config *tls.Config
	if scheme == "https" {
		if config, err = load(files); err != nil {
			return err
		}
		l = tls.NewListener(l, config)
	}
	var callers sync.WaitGroup
	callers.Add(len(peers))
	called := make(chan struct{}, len(peers))
	server := http.Server{
		ReadHeaderTimeout: time.Hour,
		Handler:           http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, "%*s", answerSize, "") }),
		ConnState: func(_ net.Conn, state http.ConnState) {
			switch state {
			case http.StateNew:
				called <- struct{}{}
			case http.StateClosed:
				callers.Done()
			default: // one request follows the other
			}
		},
	}
	go func() { _ = server.Serve(l) }() // until the process ends
	lines := make([]line, len(peers))
	for i, peer := range peers {
		if lines[i], err = dial(peer, config, called); err != nil {
			return err
		}
	}
	err = errors.Join(rounds(lines, roundsBefore), write(), rounds(lines, roundsAfter))
	for _, l := range lines {
		err = errors.Join(err, l.Close())
	}
	callers.Wait()
	return err
}

// load reads the CA, the certificate and the key.
func load(files []string) (*tls.Config, error) {
	ca, caErr := os.ReadFile(files[0])
	pair, pairErr := tls.LoadX509KeyPair(files[1], files[2])
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(ca)
	return &tls.Config{RootCAs: pool, ClientCAs: pool, Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAndVerifyClientCert}, errors.Join(caErr, pairErr)
}

type line struct {
	net.Conn
	in *bufio.Reader
}

// dial connects to a peer. One that has not started yet is tried again when any peer has called.
func dial(peer string, config *tls.Config, called <-chan struct{}) (line, error) {
	conn, err := net.Dial("tcp", peer)
	for errors.Is(err, syscall.ECONNREFUSED) {
		select {
		case <-called:
		case <-time.After(time.Second):
		}
		conn, err = net.Dial("tcp", peer)
	}
	if err == nil && config != nil {
		config = config.Clone()
		config.ServerName, _, err = net.SplitHostPort(peer)
		conn = tls.Client(conn, config)
	}
	return line{conn, bufio.NewReader(conn)}, err
}

func rounds(lines []line, n int) error {
	for range n {
		for _, l := range lines {
			if _, err := io.WriteString(l, "GET / HTTP/1.1\r\nHost: peer\r\n\r\n"); err != nil {
				return err
			}
		}
		for _, l := range lines {
			resp, err := http.ReadResponse(l.in, nil)
			if err == nil {
				err = resp.Body.Close() // it reads the rest
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
