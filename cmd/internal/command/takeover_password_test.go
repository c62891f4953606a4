//go:build unix

package command

import (
	"os"
	"path/filepath"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/cmd/internal/runner"
	"github.com/simba-go/simba/cmd/internal/stores"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// The guard of a dead simba logs in with the password that the file has then.
func TestWillFollowsThePasswordFile(t *testing.T) {
	server, err := servers.Redis()
	servers.Check(t, err)
	defer server.Stop()
	admin := goredis.NewClient(&goredis.Options{Addr: server.Addr})
	defer admin.Close()
	ctx, path := t.Context(), filepath.Join(t.TempDir(), "password")
	setPassword := func(password string) {
		must(admin.Do(ctx, "ACL", "SETUSER", "app", "resetpass", "on", "~*", "&*", "+@all", ">"+password).Result())
		must(0, os.WriteFile(path, []byte(password), 0o600))
	}
	setPassword("first")
	l := must(stores.Parse("redis://app@" + server.Addr + "?password_file=" + path))
	must(l.Migrate(ctx, backend.MigrateOptions{New: true}))
	store := must(l.Open(ctx))
	defer store.Close()
	client := must(simba.Open(ctx, store))
	defer client.Close(ctx)
	will := (&runner.Runner{Config: runner.Config{StoreURL: l.URL, PasswordFile: l.PasswordFile}}).Will(must(client.Lock(ctx, "x")).Term)
	setPassword("second")
	closeDeadSession(will)
	if must(client.Holders(ctx, "x"))[0].Held {
		t.Error("the session was not closed")
	}
}
