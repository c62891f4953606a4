package stores

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReveals(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("Q/Z\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PGPASSWORD", "of-postgres")
	for _, c := range []struct {
		url, text string
		want      bool
	}{
		{"redis://cache", "--store redis://cache", true},
		{"'redis://cache'\n", "redis://cache", true},
		{"redis://:Q%2FZ@cache", "Q/Z", true},
		{"redis://cache?password_file=" + file, "Q/Z", true},
		{"redis://cache?password_file=" + file, "redis://:Q%2FZ@cache/1", true},
		{"host=db password = 'Q Z'", "postgres://app:Q%20Z@db", true},
		{"app:QZ@(db)/shop", "QZ", true},
		{"unknown://app:QZ@db", "QZ", true},
		{"postgres://db", "of-postgres", true},
		{"redis://cache", "of-postgres", false},
		{"postgres://app:QZ@db/app", "postgres://shop:other@db/shop", false},
		{"mysql://app@tcp(db)/shop", "https://app.example", false},
		{"", "text", false},
	} {
		if got := new(Parser).Reveals(c.text, c.url); got != c.want {
			t.Errorf("%q with the store %q: got %v", c.text, c.url, got)
		}
	}
}

func TestParserReadsAPasswordOnlyOnce(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("QZ"), 0o600); err != nil {
		t.Fatal(err)
	}
	var p Parser
	url := "redis://cache?password_file=" + file
	p.Reveals("text", url)
	if err := os.Truncate(file, 0); err != nil { // like a pipe that has been read
		t.Fatal(err)
	}
	if l, err := p.Parse(url); err != nil || l.URL != "redis://:QZ@cache" {
		t.Errorf("got %q, %v", l.URL, err)
	}
}

// The tables have the parameters that the drivers and the stores document, with usual values.
func TestOnlyTheSecretsOfADriverCount(t *testing.T) {
	const (
		mysqlParameters = `allowAllFiles=true allowCleartextPasswords=1 allowFallbackToPlaintext=true
			allowNativePasswords=true allowNativePasswords=false allowOldPasswords=TRUE charset=utf8mb4
			checkConnLiveness=false collation=utf8mb4_bin clientFoundRows=true columnsWithAlias=true compress=true
			interpolateParams=true loc=Local timeTruncate=1ms maxAllowedPacket=0 multiStatements=true parseTime=true
			readTimeout=30s rejectReadOnly=true serverPubKey=shop timeout=5s tls=true writeTimeout=30s
			connectionAttributes=team:shop foreign_key_checks=0 sql_require_primary_key=OFF old_passwords=0
			allowPublicKeyRetrieval=true ssl-mode=REQUIRED ssl-ca=/tls/ca.pem ssl-cert=/tls/a.pem ssl-key=/tls/a.key
			password_file=/run/secrets/db`
		postgresParameters = `host=replica port=5433 dbname=orders user=web passfile=/home/web/.pgpass connect_timeout=10
			sslmode=require sslkey=/tls/a.key sslkey=a.key sslkey=%2Ftls%2Fa.key sslcert=/tls/a.pem sslcertmode=allow
			sslrootcert=system sslnegotiation=direct sslsni=1 krbspn=web krbsrvname=web target_session_attrs=any
			service=web servicefile=/etc/services min_protocol_version=3.0 max_protocol_version=latest
			channel_binding=require require_auth=password application_name=web password_encryption=md5
			statement_cache_capacity=0 description_cache_capacity=0 default_query_exec_mode=exec pool_max_conns=4
			pool_min_conns=1 pool_min_idle_conns=1 pool_max_conn_lifetime=1h pool_max_conn_lifetime_jitter=1m
			pool_max_conn_idle_time=1m pool_health_check_period=1m password_file=/run/secrets/db`
		tlsParameters   = ` tls=true ca=/tls/ca.pem cert=/tls/a.pem key=/tls/a.key max_lease=1m password_file=/run/secrets/db`
		redisParameters = `addr=replica:6379 client_name=web conn_max_idle_time=1m conn_max_lifetime=1h
			conn_max_lifetime_jitter=1m context_timeout_enabled=true db=1 dial_timeout=5s dialer_retries=2
			dialer_retry_timeout=1s failing_timeout_seconds=15 idle_timeout=1m master_name=main max_active_conns=4
			max_concurrent_dials=2 max_conn_age=1h max_idle_conns=2 max_redirects=3 max_retries=3 max_retry_backoff=1s
			min_idle_conns=1 min_retry_backoff=8ms pipeline_pool_size=2 pipeline_read_buffer_size=4096
			pipeline_write_buffer_size=4096 pool_fifo=true pool_size=4 pool_timeout=4s protocol=3 read_only=false
			read_timeout=3s replica_only=false route_by_latency=false route_by_latency_tolerance=1ms route_randomly=false
			skip_verify=true use_disconnected_replicas=false username=web write_timeout=3s namespace=web ssl=true
			ssl_ca_certs=/tls/ca.pem ssl_certfile=/tls/a.pem ssl_keyfile=/tls/a.key ssl_cert_reqs=none` + tlsParameters
	)
	for start, c := range map[string]struct{ public, secret string }{
		"mysql://app:QZQZ@db/shop?":    {mysqlParameters, "password"},
		"app:QZQZ@tcp(db)/shop?":       {mysqlParameters, "password"},
		"postgres://app:QZQZ@db/shop?": {postgresParameters, "password sslpassword"},
		"password=QZQZ ":               {postgresParameters, "sslpassword"},
		"redis://app:QZQZ@cache?":      {redisParameters, "password"},
		"zookeeper://app:QZQZ@zk/a?":   {tlsParameters, ""},
		"etcd://app:QZQZ@etcd/a?":      {tlsParameters, ""},
		"nats://QZQZ@nats?":            {"bucket=web replicas=3 creds=/run/web.creds" + tlsParameters, ""},
		"s3://bucket/a?":               {"region=eu-central-1 endpoint=http://127.0.0.1:9000 max_lease=1m", ""},
		"kubernetes:shop?":             {"server=http://127.0.0.1:8001 max_lease=1m", ""},
	} {
		check := func(url, text string, want bool) {
			t.Helper()
			hidden := Location{URL: url}.Hide(text) != text
			if reveals := new(Parser).Reveals(text, url); reveals != want || hidden != want {
				t.Errorf("%q with %s: withheld: %v, hidden: %v, want %v", text, url, reveals, hidden, want)
			}
		}
		for parameter := range strings.FieldsSeq(c.public) {
			_, value, _ := strings.Cut(parameter, "=")
			check(start+parameter, value, false)
			check(start+parameter, "QZQZ", strings.Contains(start, "QZQZ"))
		}
		for name := range strings.FieldsSeq(c.secret) {
			for _, value := range []string{"ZQZQ", "true", "0", "/tls/a.key"} {
				check(start+name+"="+value, value, true)
			}
		}
	}
}

func TestMySQLDatabase(t *testing.T) {
	for url, want := range map[string]string{
		"mysql://app:QZ@db/shop": "shop", "app:Q/Z?Q@tcp(db)/shop": "shop", "app:Q/Z?Q@tcp(db)/shop?parseTime=true": "shop",
		"mysql://app@db/shop?password_file=/missing&ssl-ca=/missing": "shop",
		"postgres://db/shop": "", "mysql://db": "", "": "",
	} {
		if got := MySQLDatabase(url); got != want {
			t.Errorf("%s: got %q, want %q", url, got, want)
		}
	}
}
