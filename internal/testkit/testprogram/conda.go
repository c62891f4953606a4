package testprogram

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

// Dir returns the folder in which the package is installed.
func (p Package) Dir() string {
	return filepath.Join(Cache(), strings.ReplaceAll(string(p), "=", "-"))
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
	home := filepath.Join(Cache(), "micromamba")
	cmd := exec.CommandContext(ctx, "micromamba", "create", "--yes", "--prefix", p.Dir(),
		"--root-prefix", home, "--override-channels", "--channel", "conda-forge", string(p))
	if strings.HasPrefix(string(p), "postgresql=") {
		// Old builds omit this dependency. Without it, a cancelled statement can crash the server.
		cmd.Args = append(cmd.Args, "tzdata")
	}
	// micromamba writes to the home folder, so it gets its own. The user's settings still apply.
	cmd.Env = slices.Concat(condaSettings(), os.Environ(), []string{"HOME=" + home})
	out, err := cmd.CombinedOutput()
	if errors.Is(err, exec.ErrNotFound) {
		return fmt.Errorf("installing %s needs micromamba in PATH: https://mamba.readthedocs.io", p)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("installing %s: %w: %s", p, err, out), os.RemoveAll(p.Dir()))
	}
	return os.WriteFile(p.marker(), nil, 0o644)
}

// condaSettings returns the variables that name the user's configuration files, if there are any.
func condaSettings() (env []string) {
	for variable, name := range map[string]string{"CONDARC": ".condarc", "MAMBARC": ".mambarc"} {
		file := filepath.Join(os.Getenv("HOME"), name)
		if _, err := os.Stat(file); err == nil {
			env = append(env, variable+"="+file)
		}
	}
	return env
}

func (p Package) program(name string) (string, error) {
	return exec.LookPath(filepath.Join(p.Dir(), "bin", name))
}
