package postgres

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"pgregory.net/rapid"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/internal/startup/pgkeywords"
	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
)

func TestOptionsInKeywordForm(t *testing.T) {
	config, o, err := ParseURL(`host=h simba_schema = staging password='a b' simba_direct='host=d password=\'c\'' search_path=staging`)
	if err != nil {
		t.Fatal(err)
	}
	c := config.ConnConfig
	if o.Schema != "staging" || o.Direct != "host=d password='c'" || c.Password != "a b" || ignoredSchema(c, o) != "" {
		t.Errorf("got the options %+v and the password %q", o, c.Password)
	}
	for name := range c.RuntimeParams {
		if strings.HasPrefix(name, "simba") {
			t.Errorf("%s would be sent to the server", name)
		}
	}
}

// The registry and the command turn the keyword form into a URL. pgx must read both in the same way.
func TestKeywordFormMeansTheSameAsItsURL(t *testing.T) {
	value := rapid.StringMatching(`[a-c&;=@/?#%+:,ü]([a-c&;=@/?#%+:,'ü]|\\[ '\\a]){0,5}|'([a-c =@+]|\\['\\]){0,6}'`)
	pair := rapid.Custom(func(t *rapid.T) string {
		name := rapid.SampledFrom([]string{"user", "password", "dbname", "application_name", "TimeZone"}).Draw(t, "name")
		return name + rapid.SampledFrom([]string{"=", " = "}).Draw(t, "sign") + value.Draw(t, "value")
	})
	hosts := rapid.SampledFrom([]string{"host=h", "host=a,b port=1,2", "host=::1", "host=/run/postgresql port=5433"})
	describe := func(config *pgxpool.Config, err error) string {
		if err != nil {
			return err.Error()
		}
		c := config.ConnConfig
		return fmt.Sprintf("%q %d %d %q %q %q %q", c.Host, c.Port, len(c.Fallbacks), c.User, c.Password, c.Database, c.RuntimeParams)
	}
	rapid.Check(t, func(t *rapid.T) {
		text := hosts.Draw(t, "hosts") + " sslmode=disable " + strings.Join(rapid.SliceOfN(pair, 0, 5).Draw(t, "pairs"), " ")
		url, err := pgkeywords.ToURL(text)
		if err != nil {
			t.Fatal(err)
		}
		config, _, err := ParseURL(url)
		if got, want := describe(config, err), describe(pgxpool.ParseConfig(text)); got != want {
			t.Errorf("%s\nmeans %s\n%s\nmeans %s", text, want, url, got)
		}
	})
}

func TestMistakesInKeywordFormShowNoPassword(t *testing.T) {
	for _, text := range []string{
		"host=127.0.0.1 password=my QZ dbname=app", "host=127.0.0.1 user= password=QZ", "host=127.0.0.1;password=QZ",
		"host=127.0.0.1 password='QZ", "host=127.0.0.1 password='Q\\'Z QZ' sslmode=wrong", "host=127.0.0.1 sslmode= password=QZ",
		"host=127.0.0.1 password=QZ simba_schema=Wrong", "host=127.0.0.1 simba_direct='host=d password=a QZ user=u'",
	} {
		_, _, direct := ParseURL(text)
		_, registered := registry.Open(t.Context(), text)
		for _, err := range []error{direct, registered} {
			if !errors.Is(err, backend.ErrURL) || strings.Contains(err.Error(), "QZ") {
				t.Errorf("%s: got %v", text, err)
			}
		}
	}
}

func TestScriptWithoutTransaction(t *testing.T) {
	whole, _ := Script(Options{Schema: "s"})
	inner, err := ScriptWithoutTransaction(Options{Schema: "s"})
	if err != nil || whole != "BEGIN;\n"+inner+"COMMIT;\n" || strings.Contains(inner, "COMMIT;") {
		t.Errorf("got %v, and:\n%.200s", err, inner)
	}
}
