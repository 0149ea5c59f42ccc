package app

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/etcdinit/etcdinit/internal/base/shell"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// pod reports whether this runs in a Kubernetes pod.
func (a *app) pod() bool { return a.lookupEnv("KUBERNETES_SERVICE_HOST") != "" }

// nextSteps lists the commands that a human can run after an error. A refusal may bring its own.
// The others change nothing: they show why a snapshot or a directory cannot be used. In a pod
// they are left out, because the image has no shell.
func (a *app) nextSteps(err error) []string {
	if e := exit.Refusal(err); e != nil && len(e.Commands) > 0 {
		return e.Commands
	}
	if a.pod() {
		return nil
	}
	reason := exit.ReasonOf(err)
	if (strings.HasPrefix(string(reason), "snapshot-") || strings.HasPrefix(string(reason), "backup-")) && a.snapshot != "" {
		if reason == exit.ReasonSnapshotMissing && !strings.Contains(a.snapshot, "://") {
			return []string{"ls -la " + shell.Word(nearest(filepath.Dir(a.snapshot)))}
		}
		return nil
	}
	if a.command.writesLocation {
		return commandsForLocation(err)
	}
	if reason == exit.ReasonNoMark && a.dataDir != "" {
		list := []string{"findmnt -T " + shell.Word(nearest(a.dataDir))}
		if a.walDir != "" { // The WAL's volume needs the marker, too.
			list = append(list, "findmnt -T "+shell.Word(nearest(a.walDir)))
		}
		return list
	}
	switch exit.Of(err) {
	case exit.Write:
		return commandsForPath(err, a.dataDir)
	case exit.Config:
		if errors.Is(err, fs.ErrPermission) {
			return commandsForPath(err, "")
		}
	case exit.Busy:
		if dir, aerr := filepath.Abs(a.dataDir); aerr == nil && a.dataDir != "" {
			return []string{"find /proc/[0-9]*/fd -lname " + shell.Word(dir+"*") + " 2>/dev/null"}
		}
	case exit.Foreign: // inspect shows whose data it is. For damaged data, it would only repeat the error.
		if a.dataDir != "" && !a.command.printsDataDir {
			line := "etcdinit inspect --data-dir " + shell.Word(a.dataDir)
			if a.walDir != "" {
				line += " --wal-dir " + shell.Word(a.walDir)
			}
			return []string{line}
		}
	default: // The other statuses are not about a directory.
	}
	return nil
}

// commandsForLocation lists the commands that show why a snapshot cannot be saved.
func commandsForLocation(err error) []string {
	if exit.Of(err) == exit.Write || errors.Is(err, fs.ErrPermission) {
		return commandsForPath(err, "")
	}
	return nil
}

// commandsForPath lists the commands that show why a path cannot be written: the path in the error,
// or else the data directory.
func commandsForPath(err error, dataDir string) []string {
	path := dataDir
	if in, ok := errors.AsType[*fs.PathError](err); ok && in.Path != "" {
		path = in.Path
	}
	if path == "" {
		return nil
	}
	at := shell.Word(nearest(path))
	switch {
	case errors.Is(err, syscall.EROFS):
		return []string{"findmnt -T " + at}
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return []string{"df -h " + at, "df -i " + at}
	case errors.Is(err, fs.ErrPermission):
		return []string{"id", "namei -l " + at}
	}
	return []string{"ls -lad " + at}
}

// nearest is path, or its nearest existing parent.
func nearest(path string) string {
	for path != filepath.Dir(path) {
		if _, err := os.Lstat(path); err == nil {
			break
		}
		path = filepath.Dir(path)
	}
	return path
}
