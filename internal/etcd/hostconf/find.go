package hostconf

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/etcdinit/etcdinit/internal/base/smallfile"
)

// The files that configure etcd, below /etc.
const (
	kubeadmFile   = "kubernetes/manifests/etcd.yaml"
	kubesprayFile = "etcd.env"
	autobaseFile  = "etcd/etcd.conf"
	debianFile    = "default/etcd"
)

// kubeadmPatches matches the patches for etcd in the directory that the manual uses.
const kubeadmPatches = "kubernetes/patches/etcd*"

// Host is the directory with a host's configuration, which is /etc outside of tests.
type Host string

// AmbiguousError reports that several files configure an etcd.
type AmbiguousError struct {
	Paths []string
	// Errs has the reason for each path that could not be read.
	Errs map[string]error
}

func (e *AmbiguousError) Error() string {
	return "several files configure an etcd: " + strings.Join(e.Paths, ", ")
}

// Paths lists the files of kubeadm, kubespray, Autobase and Debian.
func (h Host) Paths() []string {
	return []string{h.path(kubeadmFile), h.path(kubesprayFile), h.path(autobaseFile), h.path(debianFile)}
}

func (h Host) path(name string) string { return filepath.Join(string(h), name) }

// Find returns the only one of the files that configures an etcd, or nil if there is none. A file
// without settings does not count. A file that cannot be read does, because it may have any.
func Find(ctx context.Context, paths ...string) (*File, error) {
	var found *File
	counted := AmbiguousError{Errs: make(map[string]error)}
	for _, path := range paths {
		f, err := Read(ctx, path)
		switch {
		case errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR):
			continue
		case err != nil:
			counted.Errs[path] = err
		case f.blank:
			continue
		}
		found = f
		counted.Paths = append(counted.Paths, path)
	}
	switch len(counted.Paths) {
	case 0:
		return nil, nil
	case 1:
		return found, counted.Errs[counted.Paths[0]]
	}
	return nil, &counted
}

// UnappliedPatch returns the path of a kubeadm patch that adds the prefix, if the file is kubeadm's
// manifest and lacks the prefix. kubeadm drops it in each upgrade that is not given the patches.
func (h Host) UnappliedPatch(f *File) string {
	if f.Path != h.path(kubeadmFile) || f.Prefixed {
		return ""
	}
	patches, _ := filepath.Glob(h.path(kubeadmPatches)) // the pattern is valid
	for _, path := range patches {
		data, err := smallfile.Read(path)
		if err == nil && bytes.Contains(data, []byte("etcdinit")) {
			return path
		}
	}
	return ""
}

// usualForm returns the form that a file with this path normally has.
func usualForm(path string) Form {
	is := func(name string) bool { return strings.HasSuffix(filepath.ToSlash(path), "/"+name) }
	switch {
	case is(kubeadmFile):
		return Manifest
	case is(kubesprayFile) || is(autobaseFile) || is(debianFile):
		return EnvFile
	}
	return ConfigFile
}
