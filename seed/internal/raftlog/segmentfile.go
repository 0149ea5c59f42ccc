package raftlog

import (
	"errors"
	"io/fs"
	"os"

	"github.com/etcdinit/etcdinit/seed/internal/regular"
)

// segmentFile is an open segment for etcd's decoder. Its FileInfo cannot fail, because
// fileutil.NewFileBufReader panics if it does.
type segmentFile struct {
	*os.File
	info fs.FileInfo
}

func openSegment(path string) (*segmentFile, error) {
	f, err := regular.Open(path)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &segmentFile{File: f, info: info}, nil
}

// FileInfo implements fileutil.FileReader.
func (s *segmentFile) FileInfo() (fs.FileInfo, error) { return s.info, nil }
