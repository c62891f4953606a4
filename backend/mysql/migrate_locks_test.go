package mysql

import (
	"crypto/md5"
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/internal/sqlstore"
	"github.com/simba-go/simba/internal/testkit/proxy"
	"github.com/simba-go/simba/internal/testkit/servers"
)

func TestMigrationWithNothingToDoTakesNoLock(t *testing.T) {
	t.Parallel()
	url := newDatabase(t, server.For(t))
	conn := connect(t, url)
	conn.MustExec("DO GET_LOCK(?, 60)", fmt.Sprintf("simba:%x", md5.Sum([]byte(path.Base(url)))))
	drivertest.MigrateURL(MigrateURL).WantSteps(t, url)
	conn.MustExec("ALTER TABLE simba_version COMMENT 'Simba revision 99, oldest client 1'")
	drivertest.MigrateURL(MigrateURL).WantSteps(t, url)
}

func TestServerEndsASilentMigration(t *testing.T) {
	t.Parallel()
	db := server.For(t)
	url := emptyDatabase(t, db)
	network, err := proxy.New(db.Addr)
	servers.Check(t, err)
	defer network.Close()
	hold := network.HoldNextRequest("CREATE PROCEDURE")
	defer hold.Release()
	silent := make(chan error, 1)
	go func() { silent <- tryMigrate(t, strings.Replace(url, db.Addr, network.Addr, 1)) }()
	select {
	case <-hold.Caught:
	case err := <-silent:
		t.Fatalf("the migration has created no procedure: %v", err)
	}
	mustMigrate(t, url)
	openStore(t, url).WantWorking()
}

func TestServerLetsASlowStepFinish(t *testing.T) {
	t.Parallel()
	url := newDatabase(t, server.For(t))
	conn := connect(t, url)
	conn.MustExec("DELETE FROM simba_floor")
	conn.MustExec("CREATE TRIGGER slow BEFORE INSERT ON simba_floor FOR EACH ROW DO SLEEP(1 + " + seconds(sqlstore.MaxSilence) + ")")
	drivertest.MigrateURL(MigrateURL).WantSteps(t, url, "create the row of simba_floor")
}
