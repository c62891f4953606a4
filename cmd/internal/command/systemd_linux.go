package command

import (
	"fmt"
	"os"
	"syscall"
)

// isJournal reports whether systemd has connected f to the journal. The variable alone does not
// tell, because a process inherits it even if its output is redirected.
func isJournal(f *os.File) bool {
	stream := os.Getenv("JOURNAL_STREAM")
	if stream == "" {
		return false
	}
	info, err := f.Stat()
	if err != nil {
		return false
	}
	stat := info.Sys().(*syscall.Stat_t)
	return stream == fmt.Sprintf("%d:%d", stat.Dev, stat.Ino)
}
