package servers

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"

	_ "github.com/go-sql-driver/mysql"
)

// MariaDB starts a MariaDB server that does not wait for the disk. Its URL is a data source name of go-sql-driver/mysql. args are
// appended to its command line.
func MariaDB(args ...string) (*Server, error) { return start(mariaDB(args...)) }

func mariaDB(args ...string) serverSpec {
	return serverSpec{
		program:      "mariadbd",
		unprivileged: true,
		stopSignal:   os.Kill,
		prepare:      initMariaDB,
		args: func(s *Server) []string {
			return append(mariaDBOptions(s), append([]string{
				"--port=" + strconv.Itoa(s.port), "--bind-address=127.0.0.1", "--skip-name-resolve",
				"--loose-innodb-snapshot-isolation=ON", // the default of 11.8, for each version that has it
				"--socket=" + filepath.Join(s.dir, "socket"), "--pid-file=" + filepath.Join(s.dir, "pid"),
			}, args...)...)
		},
		url:  func(s *Server) string { return fmt.Sprintf("root@tcp(%s)/simba", s.Addr) },
		ping: pingMariaDB,
	}
}

// mariaDBOptions returns the options that the server and initMariaDB must share.
func mariaDBOptions(s *Server) []string {
	return []string{
		"--no-defaults", "--datadir=" + filepath.Join(s.dir, "data"), "--innodb-log-file-size=8M",
		"--tmpdir=" + s.dir, // at its start, a server deletes temporary tables, also those of others
		"--innodb-buffer-pool-size=128M", "--innodb-flush-log-at-trx-commit=2",
	}
}

// mariaDBScripts create the system tables, like mariadb-install-db, which is in a package with many dependencies.
var mariaDBScripts = []string{"m*_system_tables.sql", "m*_system_tables_data.sql"}

func initMariaDB(ctx context.Context, s *Server) error {
	data := filepath.Join(s.dir, "data")
	if err := os.Mkdir(data, 0o700); err != nil {
		return err
	}
	if err := chownFolder(data, true); err != nil {
		return err
	}
	// The server executes one statement per line in bootstrap mode.
	scripts := []io.Reader{strings.NewReader("CREATE DATABASE mysql;\nUSE mysql;\nSET @auth_root_socket = NULL;\n")}
	for _, pattern := range mariaDBScripts {
		text, err := readMariaDBScript(s.binary, pattern)
		if err != nil {
			return err
		}
		scripts = append(scripts, strings.NewReader(text+"\n"))
	}
	scripts = append(scripts, strings.NewReader("CREATE DATABASE simba;\n"))
	return s.run(ctx, io.MultiReader(scripts...), s.binary, append(mariaDBOptions(s), "--bootstrap")...)
}

// readMariaDBScript reads a script of the installation to which a server belongs. Its folder is
// share/mysql up to MariaDB 10, and share/mariadb since 11.
func readMariaDBScript(server, pattern string) (string, error) {
	server, err := filepath.EvalSymlinks(server)
	if err != nil {
		return "", err
	}
	share := filepath.Join(filepath.Dir(server), "..", "share")
	files := os.DirFS(share)
	for _, folder := range []string{"mariadb", "mysql", "."} {
		if names, _ := fs.Glob(files, path.Join(folder, pattern)); len(names) > 0 {
			text, err := fs.ReadFile(files, names[0])
			return string(text), err
		}
	}
	return "", fmt.Errorf("the script %s of the server is missing below %s", pattern, share)
}

func pingMariaDB(ctx context.Context, s *Server) error {
	db, err := sql.Open("mysql", s.URL)
	if err != nil {
		return err
	}
	defer db.Close()
	return db.PingContext(ctx)
}
