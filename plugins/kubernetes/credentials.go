package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// maxFileSize is the size limit for a ServiceAccount file. The largest such file is the CA bundle.
const maxFileSize = 4 << 20

// readCredential returns the contents of a ServiceAccount file, or an error if it exceeds maxFileSize.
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
