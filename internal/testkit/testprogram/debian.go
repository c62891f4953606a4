package testprogram

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// A debianPackage is the name of a package of Debian or Ubuntu. Its folder in the cache has its files,
// and those of the dependencies that the system lacks. No script of a package runs, so none can
// create a user or enable a service.
type debianPackage string

const debianPrefix = "debian-"

func (p debianPackage) dir() string { return filepath.Join(Cache(), debianPrefix+string(p)) }

// aptConfig keeps the state of apt-get in one folder, and turns off the system's hooks.
const aptConfig = `Dir::State::Lists "%[1]s/lists";
Dir::Cache "%[1]s";
Dir::Cache::Archives "%[1]s/archives";
Debug::NoLocking "true";
Acquire::Languages "none";
#clear APT::Update::Pre-Invoke;
#clear APT::Update::Post-Invoke;
#clear APT::Update::Post-Invoke-Success;
`

// unpack downloads and unpacks the package. Its folder appears only when it is complete.
func (p debianPackage) unpack(ctx context.Context) error {
	if err := os.MkdirAll(Cache(), 0o755); err != nil {
		return err
	}
	work, err := os.MkdirTemp(Cache(), "partial-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	archives, err := p.download(ctx, work)
	if err != nil {
		return err
	}
	root := filepath.Join(work, "root")
	for _, archive := range archives {
		if err := run(ctx, "dpkg-deb", "--extract", archive, root); err != nil {
			return err
		}
	}
	if err := relink(root); err != nil {
		return err
	}
	if err := os.Rename(root, p.dir()); !os.IsExist(err) { // a different run may have been faster
		return err
	}
	return nil
}

// download returns the archives of the package and of its missing dependencies.
func (p debianPackage) download(ctx context.Context, work string) ([]string, error) {
	for _, dir := range []string{"lists", "archives"} {
		if err := os.MkdirAll(filepath.Join(work, dir, "partial"), 0o755); err != nil {
			return nil, err
		}
	}
	if err := os.Chmod(work, 0o755); err != nil { // for root, apt-get downloads as a different user
		return nil, err
	}
	config := filepath.Join(work, "apt.conf")
	if err := os.WriteFile(config, fmt.Appendf(nil, aptConfig, work), 0o644); err != nil {
		return nil, err
	}
	if err := run(ctx, "apt-get", "-qq", "-c", config, "update"); err != nil {
		return nil, err
	}
	err := run(ctx, "apt-get", "-qq", "-c", config,
		"install", "--download-only", "--reinstall", "--no-install-recommends", string(p))
	if err != nil {
		return nil, err
	}
	return filepath.Glob(filepath.Join(work, "archives", "*.deb"))
}

func run(ctx context.Context, program string, args ...string) error {
	if out, err := exec.CommandContext(ctx, program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", program, err, out)
	}
	return nil
}

// relink makes each symbolic link below root point to the unpacked file if there is one, and
// otherwise to the system's.
func relink(root string) error {
	return filepath.WalkDir(root, func(link string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Type() != fs.ModeSymlink {
			return err
		}
		target, err := os.Readlink(link)
		if err != nil {
			return err
		}
		dir := filepath.Dir(strings.TrimPrefix(link, root))
		if !filepath.IsAbs(target) {
			target = filepath.Join(dir, target)
		}
		if _, err := os.Lstat(root + target); err == nil {
			if target, err = filepath.Rel(dir, target); err != nil {
				return err
			}
		}
		if err := os.Remove(link); err != nil {
			return err
		}
		return os.Symlink(target, link)
	})
}

// unpackedRoot returns the folder of the unpacked package that contains path.
func unpackedRoot(path string) (root string, ok bool) {
	rest, ok := strings.CutPrefix(path, filepath.Join(Cache(), debianPrefix))
	name, _, _ := strings.Cut(rest, "/")
	return debianPackage(name).dir(), ok
}

// libraryPath lists the folders of the shared libraries below root.
func libraryPath(root string) string {
	var dirs []string
	for _, pattern := range []string{"/lib/*-linux-*", "/usr/lib/*-linux-*", "/usr/lib/*-linux-*/pulseaudio"} {
		found, _ := filepath.Glob(root + pattern)
		dirs = append(dirs, found...)
	}
	return strings.Join(dirs, ":")
}

// Sibling returns the path of a file that is installed in the same folder as path. If path is in the
// cache, that file may belong to a dependency that the system already had.
func Sibling(path, name string) string {
	sibling := filepath.Join(filepath.Dir(path), name)
	if _, err := os.Stat(sibling); err == nil {
		return sibling
	}
	if root, ok := unpackedRoot(path); ok {
		return strings.TrimPrefix(sibling, root)
	}
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return filepath.Join(filepath.Dir(target), name)
	}
	return sibling
}
