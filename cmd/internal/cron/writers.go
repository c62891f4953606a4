package cron

import (
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
)

// writers says who can change a crontab, apart from root and the user of this process.
type writers struct {
	everyone, group bool
	owner           int // of the file or its link; 0 if both belong to one of those two users
}

// writersOf examines the file that was opened at path. Like cron, it ignores the folders.
// The result is checked at the start and at each reload; simba cron --check only warns of it.
func writersOf(path string, opened fs.FileInfo, isReadOnly func(path string) bool) (w writers) {
	mode := opened.Mode()
	if runtime.GOOS == "windows" || !mode.IsRegular() && mode&fs.ModeNamedPipe == 0 {
		return w
	}
	w.everyone = mode&0o002 != 0
	if !mode.IsRegular() {
		return w // the pipe into sudo belongs to its caller
	}
	w.group = mode&0o020 != 0
	if (w.everyone || w.group) && isInKubernetes(path) && isReadOnly(path) {
		w = writers{}
	}
	entries := []fs.FileInfo{opened}
	if link, err := os.Lstat(path); err == nil {
		entries = append(entries, link)
	}
	for _, info := range entries {
		if uid := ownerOf(info); uid != 0 && uid != os.Geteuid() {
			w.owner = uid
		}
	}
	return w
}

// isInKubernetes reports whether path may be in a volume of Kubernetes. If that is read-only, the
// mode has no effect. Other read-only mounts, such as those of systemd, restrict only this process.
func isInKubernetes(path string) bool {
	_, err := os.Readlink(filepath.Join(filepath.Dir(path), "..data")) // a subPath has no such link
	return err == nil || os.Getenv("KUBERNETES_SERVICE_HOST") != ""
}

// checkWriters reports the other users who could add a job. It passes to refuse what must not run.
func (t *Table) checkWriters(w writers, refuse func(line int, format string, args ...any)) {
	t.writers = w
	report := t.Warn
	if t.file.Failover || w.everyone && os.Geteuid() == 0 {
		report = refuse
	}
	if w.everyone {
		report(0, "every user can write the file, and so add jobs; change its mode with chmod go-w")
	} else if w.group {
		report(0, "the file's group can write it, and so add jobs; change its mode with chmod go-w")
	}
	if w.owner != 0 {
		report(0, "the owner of the file or its link is user %d, who can add jobs; "+
			"want root or the user of simba cron", w.owner)
	}
}
