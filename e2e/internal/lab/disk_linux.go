//go:build e2e

package lab

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// Disk is an ext4 file system on a loop device, which can lose power. Nothing stays of it, even
// after a test that was killed: the image is in memory, only its host has the mount, and the
// kernel frees the loop device with the mount.
type Disk struct {
	Dir string // where the test sees the file system

	host  *Host
	at    string // where the host's processes see it
	image *os.File
}

// The ioctl that stops a file system, and its flag that discards the journal's open transaction.
const (
	ext4Shutdown   = 0x8004587d
	ext4NoLogFlush = 2
)

// Disk mounts a new file system at a directory of the host. If this machine has no loop devices,
// the test is skipped.
func (h *Host) Disk(name string) *Disk {
	h.lab.t.Helper()
	fd, err := unix.MemfdCreate(h.Name, unix.MFD_CLOEXEC)
	h.lab.must(err)
	d := &Disk{host: h, at: filepath.Join(h.lab.Home, name), image: os.NewFile(uintptr(fd), "image")}
	d.Dir = filepath.Join(h.ns.proc, "root", d.at)
	h.lab.t.Cleanup(func() { _ = d.image.Close() }) // the loop device has its own reference
	h.lab.must(errors.Join(d.image.Truncate(1<<30), os.MkdirAll(h.Path(name), 0o700)))
	h.MustRun(h.lab.Tool("mkfs.ext4"), "-q", "-F", "-b", "4096", "-E", "lazy_journal_init", fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), fd))
	if err := d.mount(); err != nil {
		Skip(h.lab.t, "ext4 on a loop device: %v", err)
	}
	h.lab.must(os.Chmod(d.Dir, 0o700))
	d.control(unix.Syncfs)
	return d
}

// Ramfs mounts a file system in memory at a directory of the host, and returns where the test sees it.
// It ends with the host. Unlike tmpfs, ramfs spends neither time nor memory on the 128 MB that etcd
// preallocates for its log.
func (h *Host) Ramfs(name string) string {
	h.lab.t.Helper()
	at := filepath.Join(h.lab.Home, name)
	h.lab.must(os.MkdirAll(h.Path(name), 0o700))
	h.lab.must(h.ns.do(func() error { return unix.Mount("ramfs", at, "ramfs", 0, "mode=0700") }))
	return filepath.Join(h.ns.proc, "root", at)
}

// PowerCut discards everything that was not synced, and mounts the file system again. The caller
// must first kill the processes that use it.
//
// As a proof, PowerCut writes a canary without a sync, and reports whether that write was lost. The
// canary survives only if the kernel happens to flush it in between.
func (d *Disk) PowerCut() (canaryLost bool) {
	l := d.host.lab
	l.t.Helper()
	// Each canary is a new file, because ext4 flushes a file that was truncated and written again.
	content := fmt.Sprint("canary-", time.Now().UnixNano())
	canary := filepath.Join(d.Dir, "lost+found", content)
	l.must(errors.Join(os.MkdirAll(filepath.Dir(canary), 0o700), os.WriteFile(canary, []byte(content), 0o600)))
	d.control(func(fd int) error { return unix.IoctlSetPointerInt(fd, ext4Shutdown, ext4NoLogFlush) })
	// A process that another goroutine starts holds our open files until its exec.
	l.Eventually("unmount of "+d.host.Name+"'s disk", 10*time.Second, func() error {
		return d.host.ns.do(func() error { return unix.Unmount(d.at, 0) })
	})
	l.must(d.mount())
	found, err := os.ReadFile(canary)
	return err != nil || string(found) != content
}

// control calls f with a descriptor of the file system's root.
func (d *Disk) control(f func(fd int) error) {
	d.host.lab.t.Helper()
	root, err := os.Open(d.Dir)
	d.host.lab.must(err)
	d.host.lab.must(errors.Join(f(int(root.Fd())), root.Close()))
}

// mount takes a new loop device each time, so that no cached block outlives a power cut.
func (d *Disk) mount() error {
	control, err := os.Open("/dev/loop-control")
	if err != nil {
		return err
	}
	defer control.Close()
	for {
		n, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return fmt.Errorf("find a free loop device: %w", err)
		}
		loop, err := os.OpenFile(fmt.Sprint("/dev/loop", n), os.O_RDWR, 0)
		if err != nil {
			return err
		}
		config := &unix.LoopConfig{Fd: uint32(d.image.Fd()), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}}
		err = unix.IoctlLoopConfigure(int(loop.Fd()), config)
		taken := errors.Is(err, unix.EBUSY) // by another test, since it was free
		if err == nil {
			err = d.host.ns.do(func() error { return unix.Mount(loop.Name(), d.at, "ext4", 0, "noinit_itable") })
		}
		if err = errors.Join(err, loop.Close()); !taken {
			return err
		}
	}
}
