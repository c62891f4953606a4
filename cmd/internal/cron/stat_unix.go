//go:build linux || darwin

package cron

import (
	"io/fs"
	"syscall"
)

func ownerOf(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }

func isMountedReadOnly(path string) bool {
	const readOnly = 1 // ST_RDONLY of Linux, and MNT_RDONLY of macOS
	var stat syscall.Statfs_t
	return syscall.Statfs(path, &stat) == nil && stat.Flags&readOnly != 0
}
