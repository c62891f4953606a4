package servers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Package is a package of conda-forge with its version, such as "valkey-server=9.1".
type Package string

// The default versions of the servers that Debian does not have.
const (
	MySQLPackage       Package = "mysql-server=8.4"
	MySQLClientPackage Package = "mysql-client=8.4"
	KubernetesPackage  Package = "kubernetes-server=1.34"
	KubeEtcdPackage    Package = "etcd=3.4" // too old for package etcd, but not for the API server
	SeaweedFSPackage   Package = "seaweedfs=4.18"
)

// PackagesVariable is the environment variable that chooses versions of servers. It lists packages,
// separated by spaces, whose programs take precedence over all others.
const PackagesVariable = "SIMBA_TEST_SERVERS"

// cacheVariable overrides the folder in which packages are installed.
const cacheVariable = "SIMBA_TEST_CACHE"

// Dir returns the folder in which the package is installed.
func (p Package) Dir() string {
	cache := os.Getenv(cacheVariable)
	if cache == "" {
		base, err := os.UserCacheDir()
		if err != nil || os.Geteuid() == 0 {
			base = "/var/cache" // PostgreSQL runs as another user, who cannot enter the home of root
		}
		cache = filepath.Join(base, "simba-servers")
	}
	return filepath.Join(cache, strings.ReplaceAll(string(p), "=", "-"))
}

// marker returns the file that tells a complete installation from an interrupted one.
func (p Package) marker() string { return filepath.Join(p.Dir(), "installed") }

// Installed reports whether Install has succeeded.
func (p Package) Installed() bool {
	_, err := os.Stat(p.marker())
	return err == nil
}

// Install installs the package with micromamba, unless it is installed.
func (p Package) Install(ctx context.Context) error {
	if p.Installed() {
		return nil
	}
	out, err := exec.CommandContext(ctx, "micromamba", "create", "--quiet", "--yes", "--prefix", p.Dir(),
		"--override-channels", "--channel", "conda-forge", string(p)).CombinedOutput()
	if errors.Is(err, exec.ErrNotFound) {
		return fmt.Errorf("installing %s needs micromamba in PATH: https://mamba.readthedocs.io", p)
	}
	if err != nil {
		return fmt.Errorf("installing %s: %w: %s", p, err, out)
	}
	return os.WriteFile(p.marker(), nil, 0o644)
}

// find returns the path of the server's program.
func (spec serverSpec) find() (string, error) {
	for _, name := range strings.Fields(os.Getenv(PackagesVariable) + " " + string(spec.conda)) {
		p := Package(name)
		if !p.Installed() {
			return "", fmt.Errorf("%w; go run ./internal/servers/install %s", ErrMissing, p)
		}
		if path, err := exec.LookPath(filepath.Join(p.Dir(), "bin", spec.program)); err == nil {
			return path, nil
		}
	}
	for _, name := range append([]string{spec.program}, spec.aliases...) {
		if !filepath.IsAbs(name) {
			if path, err := exec.LookPath(name); err == nil {
				return path, nil
			}
			continue
		}
		if paths, _ := filepath.Glob(name); len(paths) > 0 {
			return slices.Max(paths), nil
		}
	}
	return "", fmt.Errorf("%w; on Debian: apt-get install %s", ErrMissing, spec.pkg)
}
