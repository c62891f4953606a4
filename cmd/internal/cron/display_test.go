package cron

import (
	"strings"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testtier"
)

func TestCommandsAreShownWithoutPasswords(t *testing.T) {
	for command, want := range map[string]string{
		"mysqldump -u app -phunter2 shop | gzip": "mysqldump -u app -pxxxxx shop | gzip",
		"curl -s -u 'app:hunter2' host":          "curl -s -u 'app:xxxxx' host",
		`PGPASSWORD="my hunter2" pg_dump`:        "PGPASSWORD=xxxxx pg_dump",
		"sync --password hunter2":                "sync --password xxxxx",
		"psql postgres://app:hunter2@db":         "psql postgres://app:xxxxx@db",
		"mkdir -p a &&\tfind -print \x1b":        "mkdir -p a && find -print \ufffd",
	} {
		if got := displayed(command); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestPasswordsOfFurtherProgramsAreHidden(t *testing.T) {
	for _, command := range []string{
		"redis-cli -h cache -a hunter2 save", "valkey-cli --pass 'hunter2' save", "/bin/redis-cli -a hunter2 -p 6379 ping",
		"mongodump -u app -p hunter2 -o a", "mongorestore -phunter2 a", `mongosh "mongodb://db/?a=b&c=d" -p=hunter2`,
		"sshpass -p hunter2 ssh -p 22 host", "sshpass -v -P 'Code:' -phunter2 ssh host mysqldump -phunter2",
		"sshpass -f file ssh -p 22 host", "redis-cli -p 6379 save && cp -a a b", "mongodump --port 1; mkdir -p a",
		"mongodump-all -p a", "REDISCLI_AUTH=hunter2 redis-cli save",
	} {
		want := strings.NewReplacer("'hunter2'", "xxxxx", "hunter2", "xxxxx").Replace(command)
		if got := displayed(command); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// hiddenSince has commands with the secret QZQZ, by the first release that hid it. Only add to it.
var hiddenSince = map[string][]string{
	"v0.5": {
		"mysql -pQZQZ", "mariadb-dump -u app -p'QZQZ QZQZ' shop", `/usr/bin/mysqladmin -p"QZQZ;QZQZ" ping`,
		"/opt/mysql/bin/backup -pQZQZ", "/opt/mysql-backup.sh -pQZQZ", "docker exec mysql-1 backup -pQZQZ",
		"$mysql_dump -pQZQZ", "find /a -exec mysql -pQZQZ {} + -print", "find /a/mysql -print -exec mysql -pQZQZ",
		"curl -u app:QZQZ host", `curl -s --user "app:QZQZ" host`, `curl -H "Authorization: Bearer QZQZ" host`,
		"PGPASSWORD=QZQZ pg_dump", "MYSQL_PWD='QZQZ QZQZ' dump", "API_TOKEN2=QZQZ sync", "sync --secret=QZQZ",
		"API_KEY=QZQZ sync", "sync --password QZQZ", "mysqldump --password=QZQZ shop", "wget 'http://host/?token=QZQZ&a=b'",
		"psql postgres://app:QZQZ@db/app", "nats -s nats://QZQZ@host", "migrate 'app:QZQZ@tcp(db)/app'",
		"mongodump --password QZQZ --archive=$(mktemp -p /var/backups)", "mongodump --password=QZQZ --out $(mktemp -p /a)",
		"redis-cli --password QZQZ eval $(ls -a /a)", "mongo --eval pwd=QZQZ -p other",
		"sync --secret postgres://app:QZQZ'QZQZ'@db", "redis-cli -a key='QZQZ'",
	},
	"v0.11": {
		"redis-cli -a QZQZ save", "valkey-cli --pass QZQZ save", "REDISCLI_AUTH=QZQZ redis-cli save",
		"mongodump -u app -p QZQZ", "mongosh -p=QZQZ", "sshpass -p QZQZ ssh host", "sshpass -v -pQZQZ ssh host",
	},
	"v0.12": {
		"mysqldump --password QZQZ --result-file $(mktemp -p/a)", "curl -H 'Authorization: Bearer QZQZ' -u app:QZQZ host",
		"curl -fsSu app:QZQZ host", `curl -H "X-Cron-Secret: QZQZ" host`, "curl -H 'X-API-Key: QZQZ QZQZ' host",
		`curl -sH "Authorization: Basic QZQZ" host`, `curl -H 'Authorization: ApiKey QZQZ' host`,
		"curl -H X-Auth-Token:QZQZ host", `curl -H X-Auth-Token:\ QZQZ host`, `curl -H "apikey:QZQZ" host`,
		`wget --header="Cookie: a=QZQZ; b=QZQZ" host`, "http host X-API-Key:QZQZ", `http host "Private-Token: QZQZ"`,
		`sh -c "curl -H \"X-Secret: QZQZ\" host"`, `sh -c 'curl -H "X-Secret: QZQZ" host'`,
		"sync --token QZQZ", "sync --api-key 'QZQZ QZQZ'", "sync --client-secret QZQZ", "sync --accessKey QZQZ",
		"sync -password QZQZ", "sync --auth=app:QZQZ", "sync --no-auth --token QZQZ", "sync --token QZQZ --secret QZQZ",
	},
}

func TestWhatAReleaseHidStaysHidden(t *testing.T) {
	testtier.NoRace(t)
	var all []string
	for release, commands := range hiddenSince {
		all = append(all, commands...)
		for _, command := range commands {
			if got := displayed(command); strings.Contains(got, "QZ") {
				t.Errorf("hidden since %s, but got %s", release, got)
			}
		}
	}
	if t.Failed() {
		return
	}
	// The match of one rule must not keep another from its secret.
	for _, first := range all {
		for _, second := range all {
			command := first + " && " + strings.ReplaceAll(second, "QZ", "ZQ")
			if got := displayed(command); strings.Contains(got, "QZ") {
				t.Errorf("%s: got %s", command, got)
			}
		}
	}
}

func TestCommandsWithoutSecretsAreShownAsTheyAre(t *testing.T) {
	for _, command := range []string{
		"find /backups/mysql -print", "find /backups/mariadb -mtime +7 -print0 | xargs -0 rm",
		"ls $(find /var/lib/mysql -prune)", "find /backups/mysql -path '*/old' -perm 600 -printf x",
		"pg_dump --no-password shop", "sync --password-file /etc/a --token-ttl 1h", "sort --key 2 a",
		"docker login --password-stdin host", "sync --auth >/dev/null", "sync --auth 2>&1", "sync --auth --all",
		"php artisan auth:clear-resets", "rake 'token:cleanup'", "chown auth:auth /a", "curl http://auth:8080/a",
		`curl -H "Content-Type: text/plain" host`, "/opt/refresh-token shop",
	} {
		if got := displayed(command); got != command {
			t.Errorf("got %s, want %s", got, command)
		}
	}
}
