package launch

import (
	"errors"
	"os"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// inMemory returns a path below /proc/self from which data can be read as long as this process
// exists, whatever program it becomes.
func inMemory(data []byte) (path string, err error) {
	defer func() {
		if err != nil {
			err = &exit.Error{
				Status: exit.Write, Reason: exit.ReasonOutput,
				Msg: "pass the resolved configuration in memory (--config-out writes it to a file instead)",
				Err: err,
			}
		}
	}()
	fd, err := unix.MemfdCreate("etcd.yaml", 0)
	if err != nil {
		return "", err
	}
	f := os.NewFile(uintptr(fd), "etcd.yaml")
	if _, err = f.Write(data); err != nil {
		return "", errors.Join(err, f.Close())
	}
	// A duplicate outlives f, whose finalizer would close it.
	keep, err := unix.Dup(fd)
	return "/proc/self/fd/" + strconv.Itoa(keep), errors.Join(err, f.Close())
}
