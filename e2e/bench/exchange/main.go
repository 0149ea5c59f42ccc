//go:build e2e

// Command exchange makes only the calls that a barrier needs: four rounds (waiting, disk ID, proposal,
// committed), over one connection to each peer. It decides nothing and writes nothing.
//
//	exchange http|https CA CERT KEY OWN_ADDRESS PEER_ADDRESS...
//
// Without arguments it ends at once, which shows what its start costs.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"syscall"
	"time"
)

const rounds, answerSize = 4, 1 << 10

func main() {
	if len(os.Args) == 1 {
		return
	}
	if err := run(os.Args[1], os.Args[2:5], os.Args[5], os.Args[6:]); err != nil {
		fmt.Fprintln(os.Stderr, "exchange:", err)
		os.Exit(1)
	}
}

func run(scheme string, files []string, own string, peers []string) error {
	l, err := net.Listen("tcp", own)
	if err != nil {
		return err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), ClientAuth: tls.RequireAndVerifyClientCert}
	if scheme == "https" {
		ca, caErr := os.ReadFile(files[0])
		pair, pairErr := tls.LoadX509KeyPair(files[1], files[2])
		if err := errors.Join(caErr, pairErr); err != nil {
			return err
		}
		config.RootCAs.AppendCertsFromPEM(ca)
		config.ClientCAs, config.Certificates = config.RootCAs, []tls.Certificate{pair}
		l = tls.NewListener(l, config)
	}
	var callers sync.WaitGroup
	callers.Add(len(peers))
	server := http.Server{
		ReadHeaderTimeout: time.Minute,
		Handler:           http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, "%*s", answerSize, "") }),
		ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				callers.Done()
			}
		},
	}
	go func() { _ = server.Serve(l) }() // until the process ends
	client := http.Client{Transport: &http.Transport{TLSClientConfig: config, MaxConnsPerHost: 1}}
	for i := range rounds * len(peers) {
		if err := ask(&client, scheme+"://"+peers[i%len(peers)]); err != nil {
			return err
		}
	}
	client.CloseIdleConnections()
	callers.Wait()
	return nil
}

func ask(client *http.Client, url string) error {
	resp, err := client.Get(url)
	if errors.Is(err, syscall.ECONNREFUSED) { // the peer has not started yet
		time.Sleep(100 * time.Millisecond)
		return ask(client, url)
	}
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return errors.Join(err, resp.Body.Close())
}
