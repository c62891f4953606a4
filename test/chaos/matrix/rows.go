package main

import (
	"slices"

	"github.com/simba-go/simba/internal/testkit/testprogram"
)

// row is a topology with versions of its servers.
type row struct {
	name     string
	topology string
	packages packages // without them, the servers are Debian's or are built from Go modules
	programs []string // of Debian, which the row installs if the system lacks them
	own      []string // the arguments of go test for the store's own tests, if the row runs them
	stress   string   // the package whose TestStressBatches the row runs, if any
	story    string   // a regexp for the stores of TestStory that the row runs, if any
	unsafe   bool     // the store must refuse the server
	weight   int      // for how many ordinary rows its scenarios count, if more than one
}

type packages = []testprogram.Package

func mySQL(version testprogram.Package) packages {
	return packages{"mysql-server=" + version, testprogram.MySQLClientPackage}
}

var valkey, redis = packages{"valkey-server=9.1"}, packages{"redis-server=8.8"}

var mariaDB = []string{"mariadbd", "mariadb-dump"}

// patroni is a topology with its own scenarios. Its server needs no further run of conformance.
const patroni = "postgres-patroni"

// rows begins with those that take longest.
var rows = []row{
	{name: "seaweedfs-4.18", topology: "s3-seaweedfs", packages: packages{testprogram.SeaweedFSPackage}, weight: 3},
	{name: "nats-cluster", topology: "nats-cluster"},
	{name: "valkey-9.1-sentinel", topology: "redis-sentinel", packages: valkey, story: "sentinel"},
	{name: "redis-8.8-sentinel", topology: "redis-sentinel", packages: redis, story: "sentinel"},
	{name: "zookeeper-ensemble", topology: "zookeeper-ensemble", programs: []string{"java", "zookeeper.jar"}},
	{name: "valkey-9.1-cluster", topology: "redis-cluster", packages: valkey},
	{name: "mysql-8.4-semisync", topology: "mysql-semisync", packages: mySQL("8.4"), weight: 2},
	{name: "mariadb-semisync", topology: "mariadb-semisync", programs: mariaDB, story: "mariadb", weight: 2},
	{name: "mariadb-galera", topology: "mariadb-galera", weight: 3,
		programs: append([]string{"libgalera_smm.so", "wsrep_sst_rsync", "haproxy"}, mariaDB...)},
	{name: "etcd-cluster", topology: "etcd-cluster", weight: 2},
	{name: "kubernetes-1.34", topology: "kubernetes", packages: packages{testprogram.KubernetesPackage, testprogram.KubeEtcdPackage},
		own: []string{"./backend/kubernetes", "-kube-apiserver"}, weight: 3},
	{name: "postgres-18-standby", topology: "postgres-standby", packages: packages{"postgresql=18"}, story: "postgres"},
	{name: "postgres-patroni", topology: patroni, programs: []string{"postgres", "patroni", "etcd"}},
	{name: "postgres-pgbouncer", topology: "postgres-pgbouncer", programs: []string{"postgres", "pgbouncer"}, story: "pgbouncer"},
	{name: "postgres-pgpool", topology: "postgres-pgpool", programs: []string{"postgres", "pgpool"}},
	{name: "mysql-9.6", topology: "mysql", packages: mySQL("9.6"), own: []string{"./backend/mysql"},
		stress: "./backend/mysql"},
	{name: "mysql-8.0", topology: "mysql", packages: mySQL("8.0")},
	{name: "mariadb", topology: "mysql", programs: mariaDB},
	{name: "valkey-9.1", topology: "redis", packages: valkey},
	{name: "redis-8.8", topology: "redis", packages: redis},
	{name: "redis", topology: "redis", programs: []string{"redis-server"}, story: "redis|appendonly"},
	{name: "sqlite", topology: "sqlite"},
	{name: "seaweedfs-4.09", topology: "s3-seaweedfs", packages: packages{"seaweedfs=4.09"}, unsafe: true},
}

// suite is a column of the table.
type suite string

const (
	scenarios   suite = "scenarios"
	story       suite = "story" // runs many deployments at the same time, so it runs alone
	conformance suite = "conformance"
	ownTests    suite = "own-tests"
	refusal     suite = "refusal"
	stress      suite = "stress" // fails if the server keeps a row locked for two seconds, so it runs alone
)

var suites = []suite{scenarios, story, conformance, ownTests, refusal, stress}

// command returns the command that runs a suite, or nil if the row does not have it. tests is the
// test binary of the module, and only is a regexp for its subtests.
func (r row) command(s suite, tests, only string) []string {
	goTest := []string{"go", "-C", "../..", "test", "-v", "-vet=off", "-count=1"}
	switch {
	case r.unsafe != (s == refusal), s == ownTests && r.own == nil, s == stress && r.stress == "", s == story && r.story == "":
		return nil
	case r.topology == patroni && s != scenarios:
		return nil
	case s == ownTests:
		return slices.Concat(goTest, []string{"-run=.", "-skip=^Test(Conformance|StressBatches)$"}, r.own)
	case s == story:
		return []string{tests, "-test.v", "-test.timeout=30m", "-test.run=^TestStory$/^(" + r.story + ")$", "-story.all"}
	case s == stress:
		return append(goTest, "-run=^TestStressBatches$", r.stress)
	}
	run := "-test.run=(?i)^Test" + string(s) + "$/(" + only + ")"
	return []string{tests, "-test.v", "-test.timeout=30m", run, "-topology=" + r.topology}
}
