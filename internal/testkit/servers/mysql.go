package servers

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/simba-go/simba/internal/testkit/testprogram"
)

// MySQL starts a MySQL server without a binary log. Its URL and args are like those of [MariaDB].
func MySQL(args ...string) (*Server, error) {
	return start(serverSpec{
		program:    "mysqld",
		conda:      testprogram.MySQLPackage,
		stopSignal: os.Kill,
		prepare:    initMySQL,
		args: func(s *Server) []string {
			return append(mySQLOptions(s, s.Path("data")), append([]string{
				"--port=" + strconv.Itoa(s.port), "--bind-address=127.0.0.1",
				"--socket=" + s.Path("socket"), "--pid-file=" + s.Path("pid"),
			}, args...)...)
		},
		url:  func(s *Server) string { return fmt.Sprintf("root@tcp(%s)/simba", s.Addr) },
		ping: pingMariaDB,
	})
}

// MySQLChosen reports whether [testprogram.PackagesVariable] chooses a version of MySQL.
func MySQLChosen() bool {
	return strings.Contains(os.Getenv(testprogram.PackagesVariable), "mysql-server")
}

// MariaDBOrMySQL starts MySQL if [MySQLChosen], and otherwise MariaDB, which starts faster.
func MariaDBOrMySQL(args ...string) (*Server, error) {
	if MySQLChosen() {
		return MySQL(args...)
	}
	return MariaDB(args...)
}

// StoreURL turns the URL of a server into one for the command and the package registry. Only those
// of MySQL and MariaDB change, which are data source names.
func StoreURL(url string) string {
	if !strings.HasPrefix(url, "root@tcp(") {
		return url
	}
	return "mysql://" + strings.NewReplacer("tcp(", "", ")", "").Replace(url)
}

func mySQLOptions(s *Server, data string) []string {
	return []string{
		"--no-defaults", "--user=root", // the user is ignored unless root starts the server
		"--datadir=" + data, "--tmpdir=" + s.dir, "--loose-mysqlx=0", "--skip-log-bin", "--sync-binlog=0",
		"--loose-innodb-redo-log-capacity=32M", "--innodb-flush-log-at-trx-commit=2", "--innodb-doublewrite=OFF",
		"--innodb-flush-method=nosync", "--innodb-use-native-aio=OFF", "--loose-innodb-log-writer-threads=OFF",
	}
}

// initMySQL copies an empty data folder. Creating one takes seconds, so it is kept in the package.
func initMySQL(ctx context.Context, s *Server) error {
	empty := filepath.Join(filepath.Dir(s.binary), "..", "empty-data")
	if _, err := os.Stat(empty); err != nil {
		if err := createMySQLData(ctx, s, empty); err != nil {
			return err
		}
	}
	return copyFolder(empty, s.Path("data"))
}

func createMySQLData(ctx context.Context, s *Server, target string) error {
	data, err := os.MkdirTemp(filepath.Dir(target), "data-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(data)
	if err := os.WriteFile(s.Path("init.sql"), []byte("CREATE DATABASE simba;\n"), 0o600); err != nil {
		return err
	}
	args := append(mySQLOptions(s, data), "--initialize-insecure", "--init-file="+s.Path("init.sql"))
	if err := s.run(ctx, nil, s.binary, args...); err != nil {
		return err
	}
	// The file holds the UUID of the server, which a replica must not share with its source.
	if err := os.Remove(filepath.Join(data, "auto.cnf")); err != nil {
		return err
	}
	if err := os.Rename(data, target); !os.IsExist(err) { // another test may have been faster
		return err
	}
	return nil
}
