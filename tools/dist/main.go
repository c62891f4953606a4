// Command dist builds the archives of a release: both commands as static binaries, with completions
// and man pages, and a file of checksums. Run it in the root of the repository.
package main

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/simba-go/simba/tools/internal/repo"
)

// release says what to build, and where.
type release struct {
	root, out, version string
	commands           []string // folders in cmd
	platforms          []string // such as linux/amd64
}

func main() {
	r := release{root: ".", commands: []string{"simba", "simba-all"}}
	flag.StringVar(&r.out, "o", ".tmp/dist", "the `folder` for the archives")
	flag.StringVar(&r.version, "version", "devel", "the version in the names of the archives")
	platforms := flag.String("platforms", "linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64", "the systems and processors")
	flag.Parse()
	r.platforms = strings.Fields(*platforms)
	if err := r.build(); err != nil {
		fmt.Fprintln(os.Stderr, "dist:", err)
		os.Exit(1)
	}
}

func (r release) build() error {
	temp, err := os.MkdirTemp("", "simba-dist-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)
	program, err := r.compile(temp, "simba", runtime.GOOS, runtime.GOARCH)
	if err != nil {
		return err
	}
	common, err := manual(program, r.version)
	if err != nil {
		return err
	}
	for _, name := range []string{"LICENSE", "README.md"} {
		if common[name], err = os.ReadFile(filepath.Join(r.root, name)); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(r.out, 0o777); err != nil {
		return err
	}
	var sums []byte
	for _, platform := range r.platforms {
		name, archive, err := r.pack(temp, platform, common)
		if err == nil {
			err = os.WriteFile(filepath.Join(r.out, name), archive, 0o666)
		}
		if err != nil {
			return err
		}
		fmt.Println(filepath.Join(r.out, name))
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(archive), name)
	}
	return os.WriteFile(filepath.Join(r.out, "SHA256SUMS"), sums, 0o666)
}

// pack returns the archive for one platform.
func (r release) pack(temp, platform string, common files) (name string, archive []byte, err error) {
	goos, goarch, ok := strings.Cut(platform, "/")
	if !ok {
		return "", nil, fmt.Errorf("invalid platform %q: want one like linux/amd64", platform)
	}
	programs := make(files)
	for _, command := range r.commands {
		path, err := r.compile(temp, command, goos, goarch)
		if err == nil {
			programs[filepath.Base(path)], err = os.ReadFile(path)
		}
		if err != nil {
			return "", nil, err
		}
	}
	folder := fmt.Sprintf("simba_%s_%s_%s", r.version, goos, goarch)
	if goos == "windows" {
		archive, err = zipOf(entries(folder, programs, common))
		return folder + ".zip", archive, err
	}
	archive, err = tarOf(entries(folder, programs, common))
	return folder + ".tar.gz", archive, err
}

// compile builds a command, and returns its path.
func (r release) compile(temp, command, goos, goarch string) (string, error) {
	path := filepath.Join(temp, goos+"_"+goarch, command)
	if goos == "windows" {
		path += ".exe"
	}
	_, err := repo.Run(filepath.Join(r.root, "cmd", command), []string{"CGO_ENABLED=0", "GOOS=" + goos, "GOARCH=" + goarch},
		"go", "build", "-buildvcs=auto", "-o", path, // GOFLAGS must not hide the commit
		"-ldflags=-s -w -X "+repo.Path+"/cmd/internal/command.releaseVersion="+r.version)
	return path, err
}
