package stores

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/mysql"
	"github.com/simba-go/simba/internal/redact"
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
