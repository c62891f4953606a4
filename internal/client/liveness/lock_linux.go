package liveness

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// localFileSystems are those whose locks and inode numbers belong to this kernel. A network file system
// or FUSE can drop the lock of a process that is alive.
var localFileSystems = []uint32{
	unix.TMPFS_MAGIC, unix.RAMFS_MAGIC, unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC,
	unix.F2FS_SUPER_MAGIC, unix.OVERLAYFS_SUPER_MAGIC,
	0x2fc12fc1, // ZFS
}

// identify returns a text that no other file has, on any machine, as long as this one is open.
func identify(file *os.File) (string, error) {
	var fs unix.Statfs_t
	var stat unix.Stat_t
	if err := errors.Join(unix.Fstatfs(int(file.Fd()), &fs), unix.Fstat(int(file.Fd()), &stat)); err != nil {
		return "", err
	}
	kind := uint32(fs.Type)
	if !slices.Contains(localFileSystems, kind) {
		return "", fmt.Errorf("the file system of type %#x is not known to be local: %w", kind, errors.ErrUnsupported)
	}
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if boot = bytes.TrimSpace(boot); len(boot) == 0 {
		return "", errors.Join(fmt.Errorf("the kernel has no boot id: %w", errors.ErrUnsupported), err)
	}
	return fmt.Sprintf("%s %x %d %d", boot, kind, stat.Dev, stat.Ino), nil
}

// lockExclusive uses flock, because a process loses a lock of fcntl when it closes any descriptor of
// the file, as a second client in the process would.
func lockExclusive(file *os.File) error {
	return os.NewSyscallError("flock", unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB))
}

// tryLockShared reports whether the file has no exclusive lock.
func tryLockShared(file *os.File) bool {
	return unix.Flock(int(file.Fd()), unix.LOCK_SH|unix.LOCK_NB) == nil
}

// openOwn opens a regular file of this user. A different user could write any session into a file.
func openOwn(path string) (*os.File, error) {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	var stat unix.Stat_t
	if unix.Fstat(fd, &stat) != nil || stat.Mode&unix.S_IFMT != unix.S_IFREG || int(stat.Uid) != os.Geteuid() {
		unix.Close(fd)
		return nil, os.ErrPermission
	}
	return os.NewFile(uintptr(fd), path), nil
}
