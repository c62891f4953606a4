package main

import (
	"archive/zip"
	"bytes"
	"debug/elf"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// TestLinuxArchive does what the manual tells a user without Go to do, and runs a job twice. It leaves
// simba-all out, whose static build takes minutes.
func TestLinuxArchive(t *testing.T) {
	if testing.Short() || runtime.GOOS != "linux" {
		t.Skip("builds and runs the command for Linux")
	}
	t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -buildvcs=false")
	dir := t.TempDir()
	r := release{root: "../..", out: dir, version: "v9.9.9", commands: []string{"simba"}, platforms: []string{"linux/" + runtime.GOARCH}}
	if err := r.build(); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("sh", "-ec", `sha256sum --quiet -c SHA256SUMS; tar -xzf simba_*.tar.gz --strip-components=1
		./simba --version; bash -n completions/bash/simba
		for i in 1 2; do ./simba once billing --key 2027-01 --keep 1d --store sqlite:leases.db -- echo settled; done`)
	cmd.Dir, cmd.Stderr = dir, t.Output()
	out, err := cmd.Output()
	if err != nil || !strings.HasPrefix(string(out), "simba v9.9.9") || strings.Count(string(out), "settled") != 1 {
		t.Errorf("got %v and\n%s", err, out)
	}
	if git, err := os.Stat("../../.git"); err == nil && git.IsDir() && !strings.Contains(string(out), ", revision ") {
		t.Errorf("the version names no commit:\n%s", out)
	}
	binary, err := elf.Open(filepath.Join(dir, "simba"))
	if err != nil {
		t.Fatal(err)
	}
	defer binary.Close()
	if libraries, err := binary.ImportedLibraries(); len(libraries) > 0 || err != nil {
		t.Errorf("the binary needs %v (%v)", libraries, err)
	}
	for page, want := range map[string]string{"simba": ".SH EXAMPLES", "simba-once": `\-\-keep`, "simba-jobs-pause": `\-\-reason`} {
		if text, err := os.ReadFile(filepath.Join(dir, "man", "man1", page+".1")); !strings.Contains(string(text), want) {
			t.Errorf("the page of %s lacks %s (%v)", page, want, err)
		}
	}
}

func TestZip(t *testing.T) {
	archive, err := zipOf(entries("simba_v1", files{"simba.exe": []byte("program")}, nil))
	if err != nil {
		t.Fatal(err)
	}
	r, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := fs.ReadFile(r, "simba_v1/simba.exe"); string(got) != "program" {
		t.Errorf("got %q, %v", got, err)
	}
}

// setup-go would install exactly the patch release that go.mod names.
func TestReleaseUsesTheNewestPatchOfGo(t *testing.T) {
	module, err1 := os.ReadFile("../../go.mod")
	workflow, err2 := os.ReadFile("../../.github/workflows/release.yml")
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	minor := regexp.MustCompile(`(?m)^go (\d+\.\d+)`).FindStringSubmatch(string(module))[1]
	for _, want := range []string{`go-version: "` + minor + `.x"`, "check-latest: true"} {
		if !strings.Contains(string(workflow), want) {
			t.Errorf("the release workflow lacks %s", want)
		}
	}
}
