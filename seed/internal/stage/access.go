package stage

import (
	"io/fs"
	"os"
)

// access decides the modes of what is created in one directory. The zero value allows only the owner.
//
// An init container and etcd often run as different users. Kubernetes lets both use a volume by making
// it setgid and writable for the pod's fsGroup, and what is created there keeps that group's access.
// Outside a pod, the same mode is no reason to open etcd's data to a group.
type access struct {
	shared bool
	gid    int
}

// accessIn returns the access for the entries of the directory that info describes.
func accessIn(info fs.FileInfo) access {
	const sharedBits = fs.ModeSetgid | 0o070
	owner, known := OwnerOf(info)
	if !known || info.Mode()&sharedBits != sharedBits {
		return access{gid: owner.GID}
	}
	inPod := os.Getenv("KUBERNETES_SERVICE_HOST") != ""
	return access{shared: inPod, gid: owner.GID}
}

// accessAt is accessIn for the directory at path.
func accessAt(path string) (access, error) {
	info, err := os.Stat(path)
	if err != nil {
		return access{}, err
	}
	return accessIn(info), nil
}

// Shared reports whether entries of the directory that info describes keep its group's access.
func Shared(info fs.FileInfo) bool { return accessIn(info).shared }

// mode returns the mode for the entry that info describes, if it is given to owner. No other group
// than the volume's gets access.
func (a access) mode(info fs.FileInfo, owner *Owner) fs.FileMode {
	final, _ := OwnerOf(info)
	if owner != nil {
		final = *owner
	}
	shared := a.shared && final.GID == a.gid
	switch {
	case info.IsDir() && shared:
		return fs.ModeSetgid | 0o770
	case info.IsDir():
		return dirMode
	case shared:
		return 0o660
	default:
		return fileMode
	}
}
