package testprogram

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestUnpackedFilesFindTheirDependencies(t *testing.T) {
	t.Setenv(cacheVariable, t.TempDir())
	root := debianPackage("server").dir()
	bin := filepath.Join(root, "usr", "bin")
	err := errors.Join(os.MkdirAll(bin, 0o755), os.WriteFile(bin+"/server", nil, 0o755),
		os.Symlink("/usr/bin/server", bin+"/unpacked"), os.Symlink("env", bin+"/system"), relink(root))
	if err != nil {
		t.Fatal(err)
	}
	for link, want := range map[string]string{"unpacked": "server", "system": "/usr/bin/env"} {
		if got, err := os.Readlink(filepath.Join(bin, link)); got != want {
			t.Errorf("%s points to %q (%v), want %q", link, got, err, want)
		}
	}
	for name, want := range map[string]string{"unpacked": bin + "/unpacked", "env": "/usr/bin/env"} {
		if got := Sibling(bin+"/server", name); got != want {
			t.Errorf("the sibling %s is %q, want %q", name, got, want)
		}
	}
}

func TestInterruptedInstallationLeavesNothing(t *testing.T) {
	t.Setenv(cacheVariable, t.TempDir())
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := Install(ctx, "postgres"); err == nil {
		t.Error("the installation has succeeded")
	}
	if left, err := os.ReadDir(Cache()); len(left) > 0 || err != nil {
		t.Errorf("the cache has %v (%v)", left, err)
	}
}
