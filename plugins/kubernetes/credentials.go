package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// maxFileSize limits a file of the service account. The largest one is a bundle of CAs.
const maxFileSize = 4 << 20

// readCredential reads one file of the service account, and refuses it if it is too large.
func readCredential(dir, name string) ([]byte, error) {
	f, err := os.Open(filepath.Join(dir, name))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxFileSize+1))
	if err != nil {
		return nil, err
	}
	if len(data) > maxFileSize {
		return nil, fmt.Errorf("%s is too large: the limit is %d MiB", f.Name(), maxFileSize>>20)
	}
	return data, nil
}
