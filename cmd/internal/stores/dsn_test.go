package stores

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	driver "github.com/go-sql-driver/mysql"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/mysql"
	"github.com/simba-go/simba/internal/redact"
	"github.com/simba-go/simba/internal/redact/hide"
)

func TestDataSourceNameOfMySQL(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	for _, password := range []string{"QZ", "/QZ", "//QZ", "QZ/QZ?QZ#QZ", "QZ@QZ:QZ", `QZ "QZ%41$1`, "QZ@tcp(QZ)/QZ"} {
		if err := os.WriteFile(file, []byte(password), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, dsn := range []string{
			"app:" + password + "@tcp(127.0.0.1:1)/shop?parseTime=true",
			"app_1@host:" + password + "@unix(/none/db.sock)/shop",
			"app@tcp([::1]:1)/shop?parseTime=true&password_file=" + file,
			"app:@unix(/none/db.sock)/shop?password_file=" + file,
		} {
			l, err := Parse(dsn)
			if err == nil {
				l, err = Parse(l.URL) // as the guard of a command does
			}
			if err != nil || l.Kind != "mysql" {
				t.Fatalf("%s: got the kind %q and the error %v", dsn, l.Kind, err)
			}
			if c, err := mysql.ParseURL(l.URL); err != nil || c.Passwd != password || c.DBName != "shop" {
				t.Errorf("%s: got %+v, %v", dsn, c, err)
			}
			shown := l.Hide(l.URL+" "+password) + redact.Arguments(l.URL, []string{"--store=" + l.URL})
			if strings.Contains(shown, "QZ") {
				t.Errorf("%s shows the password", shown)
			}
		}
	}
	if _, err := Parse("app:QZ@tcp(127.0.0.1:1)/shop?password_file=" + file); !errors.Is(err, backend.ErrURL) {
		t.Errorf("with two passwords: got the error %v", err)
	}
}

func TestURLsThatLookLikeADataSourceName(t *testing.T) {
	for url, want := range map[string]string{
		"mysql:secret@tcp(db)/shop":       "mysql",
		"redis:secret@tcp(db)/shop":       "mysql",
		"etcd:secret@tcp(db)/shop":        "mysql",
		"tcp(db)/shop":                    "mysql",
		"sqlite:a@unix(b)/shop.db":        "sqlite",
		"postgres://db?password=@tcp(a)/": "postgres",
		"host=db password=a@tcp(b)/c":     "postgres",
		"mariadb://app@tcp(db)/shop":      "",
		"etcd://app@tcp(db)/shop":         "",
	} {
		if l, err := Parse(url); l.Kind != want {
			t.Errorf("%s: got the kind %q and the error %v, want %q", url, l.Kind, err, want)
		}
	}
}

// The parser, the registry and the hiding of passwords each have their own idea of a data source name.
func TestEachFormOfMySQLIsKnownEverywhere(t *testing.T) {
	for _, prefix := range []string{"", "mysql://"} { // the second is the form of golang-migrate
		for _, login := range []string{"", "app@", "app:QZ@", ":QZ@", "app:QZ@Q:Z@", "mysql:QZ(Q)@"} {
			for _, address := range []string{
				"(db)", "(db:3306)", "([::1]:1)", "tcp(db)", "tcp4(db:1)", "tcp6([::1]:1)", "unix(/run/db.sock)",
				"cloudsql-mysql(project:region:db)", // a network that a program registers with the driver
			} {
				dsn := login + address + "/shop?parseTime=true"
				want, err := driver.ParseDSN(dsn)
				if err != nil {
					t.Fatal(err)
				}
				checkForm(t, prefix+dsn, want)
			}
		}
	}
}

func checkForm(t *testing.T, url string, want *driver.Config) {
	t.Helper()
	c, err := mysql.ParseURL(url)
	if err != nil || c.FormatDSN() != want.FormatDSN() || c.Passwd != want.Passwd {
		t.Errorf("%s: the parser returns %+v, %v", url, c, err)
	}
	l, err := Parse(url) // asks the registry
	if err != nil || l.Kind != "mysql" {
		t.Errorf("%s: got the kind %q and the error %v", url, l.Kind, err)
	}
	quoted := "cannot open " + url + ": refused"
	for _, shown := range []string{l.Hide(quoted + want.Passwd), hide.Text(quoted), redact.Arguments(quoted, []string{url})} {
		if strings.ContainsAny(shown, "QZ") || !strings.HasPrefix(shown, "cannot open ") {
			t.Errorf("%s is shown as %s", url, shown)
		}
	}
}

func TestPasswordInTheFormOfGolangMigrate(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("QZ@/ +%"), 0o600); err != nil {
		t.Fatal(err)
	}
	want, _ := driver.ParseDSN("a@b:QZ@/ +%@tcp(db)/shop")
	checkForm(t, "mysql://a%40b:QZ%40%2F+%2B%25@tcp(db)/shop?x-migrations-table=versions&x-no-lock=true", want)
	l, err := Parse("mysql://a%40b@tcp(db)/shop?password_file=" + file)
	if err != nil {
		t.Fatal(err)
	}
	checkForm(t, l.URL, want)
	if _, err := mysql.ParseURL("mysql://app:%QZ@tcp(db)/shop"); !errors.Is(err, backend.ErrURL) || strings.Contains(err.Error(), "QZ") {
		t.Errorf("with an invalid escape: got %v", err)
	}
}
