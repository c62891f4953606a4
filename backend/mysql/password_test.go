package mysql

import (
	"strings"
	"testing"

	"github.com/simba-go/simba/backend/internal/drivertest"
)

func TestPasswordFile(t *testing.T) {
	db := server.For(t)
	url := newDatabase(t, db)
	admin, network := connect(t, url), drivertest.NewProxy(t, db.Addr)
	url = strings.Replace(newUser(t, url, "ALL ON *"), db.Addr, network.Addr, 1)
	user, _, _ := strings.Cut(strings.TrimPrefix(url, scheme), "@")
	admin.MustExec("ALTER USER " + user + " IDENTIFIED BY '" + drivertest.FirstPassword + "'")
	drivertest.CheckRotation(t, url+"?", func() {
		admin.MustExec("ALTER USER " + user + " IDENTIFIED BY '" + drivertest.SecondPassword + "'")
		network.Cut()
	})
}
