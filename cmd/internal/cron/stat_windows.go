package cron

import "io/fs"

func ownerOf(fs.FileInfo) int { return -1 }

func isMountedReadOnly(string) bool { return false }
