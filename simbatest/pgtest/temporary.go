package pgtest

import (
	"bytes"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// installFolders has the places outside of PATH where packages put the server's programs.
var installFolders = []string{
	"/usr/lib/postgresql/*/bin", "/usr/pgsql-*/bin",
	"/opt/homebrew/opt/postgresql*/bin", "/usr/local/opt/postgresql*/bin",
}

var errNotInstalled = errors.New("the URL is empty, and the programs of a PostgreSQL server are not in PATH; " +
	"install them (apt install postgresql, brew install postgresql), or pass the URL of a server, " +
	"such as postgres://postgres:test@localhost after: docker run -d -p 127.0.0.1:5432:5432 -e POSTGRES_PASSWORD=test postgres")

// findPrograms returns the folder of postgres and initdb.
func findPrograms() (string, error) {
	if path, err := exec.LookPath("postgres"); err == nil {
		return filepath.Dir(path), nil
	}
	for _, pattern := range installFolders {
		if paths, _ := filepath.Glob(pattern + "/postgres"); len(paths) > 0 {
			return filepath.Dir(paths[len(paths)-1]), nil
		}
	}
	return "", errNotInstalled
}

// startTemporary starts a server that ends with the test, and returns its URL. The server listens
// only on a socket in a private folder.
func startTemporary(t testing.TB) (string, error) {
	programs, err := findPrograms()
	if err != nil {
		return "", err
	}
	folder, err := os.MkdirTemp("", "pgtest") // the path of t.TempDir can be too long for a socket
	if err != nil {
		return "", err
	}
	t.Cleanup(func() { os.RemoveAll(folder) })
	attributes, err := serverAttributes(folder)
	if err != nil {
		return "", err
	}
	var log bytes.Buffer
	command := func(program string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(programs, program), append([]string{"-D", "data"}, args...)...)
		cmd.Dir, cmd.SysProcAttr, cmd.Stderr = folder, attributes, &log
		return cmd
	}
	if err := command("initdb", "-U", "postgres", "-A", "trust", "-E", "UTF8", "--locale=C", "--no-sync").Run(); err != nil {
		return "", fmt.Errorf("initdb has failed: %w\n%s", err, &log)
	}
	server := command("postgres", "-h", "", "-p", "5432", "-k", folder, "-F", "--log_min_messages=fatal", "--TimeZone=UTC")
	if err := server.Start(); err != nil {
		return "", err
	}
	exited := make(chan error, 1)
	go func() {
		defer close(exited)
		err := server.Wait()
		exited <- fmt.Errorf("the temporary server has exited: %v\n%s", err, &log)
	}()
	t.Cleanup(func() {
		if server.Process.Signal(syscall.SIGQUIT) != nil {
			server.Process.Kill()
		}
		<-exited
	})
	address := "postgres://postgres@/postgres?sslmode=disable&port=5432&host=" + url.PathEscape(folder)
	return address, awaitServer(address, exited)
}

func awaitServer(address string, exited <-chan error) error {
	config, err := pgx.ParseConfig(address)
	if err != nil {
		return err
	}
	for began := time.Now(); ; {
		if err := execute(config); err == nil || time.Since(began) > adminTimeout {
			return err
		}
		select {
		case err := <-exited:
			return err
		case <-time.After(20 * time.Millisecond):
		}
	}
}
