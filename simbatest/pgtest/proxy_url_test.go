package pgtest

import (
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
)

func TestURLOfTheProxyKeepsTheFormAndTheParameters(t *testing.T) {
	for _, variable := range []string{"PGREQUIREAUTH", "PGCHANNELBINDING", "PGSSLNEGOTIATION", "PGSSLROOTCERT"} {
		t.Setenv(variable, "")
	}
	port := endpoint{host: "127.0.0.1", port: "7", user: "u", password: "own", database: "new"}
	socket := endpoint{host: "/a b", port: "5432", user: "u", database: "new"}
	for _, tt := range []struct {
		given string
		to    endpoint
		want  string
	}{
		{
			"postgresql://u:secret@a:1,b:2/old?search_path=app&sslmode=verify-full&sslrootcert=system&pool_max_conns=2", port,
			"postgresql://u:own@127.0.0.1:7/new?search_path=app&pool_max_conns=2&sslmode=disable",
		},
		{
			"postgres:///old?host=/run&password=secret&options=-c%20a.b%3Dc", socket,
			"postgres://u@/new?options=-c%20a.b%3Dc&host=%2Fa%20b&port=5432&sslmode=disable",
		},
		{
			"host=a user=u channel_binding=require", port,
			"host=a user=u channel_binding=require channel_binding='disable' dbname='new' host='127.0.0.1' password='own' port='7' sslmode='disable'",
		},
	} {
		got := tt.to.replaceIn(tt.given)
		if got != tt.want {
			t.Errorf("got  %s\nwant %s", got, tt.want)
		}
		if config, err := pgxpool.ParseConfig(got); err != nil || config.ConnConfig.Host != tt.to.host {
			t.Errorf("%s does not lead to %s: %v", got, tt.to.host, err)
		}
	}
}
