package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"

	"github.com/simba-go/simba/internal/testkit/testprogram"
)

// serverPrograms has the installer's arguments for the server of each store. Go builds the others.
var serverPrograms = map[string][]string{
	"redis":      {"redis-server"},
	"cluster":    {"redis-server"},
	"postgres":   {"postgres"},
	"pgbouncer":  {"postgres", "pgbouncer"},
	"mariadb":    {"mariadbd"},
	"mysql":      {string(testprogram.MySQLPackage)},
	"zookeeper":  {"java", "zookeeper.jar"},
	"kubernetes": {string(testprogram.KubernetesPackage), string(testprogram.KubeEtcdPackage)},
	"s3":         {string(testprogram.SeaweedFSPackage)},
}

// neededPrograms returns the installer's arguments for a run.
func neededPrograms(c config, storeNames, runNames []string) (programs []string) {
	for _, store := range storeNames {
		programs = append(programs, serverPrograms[store]...)
	}
	innoDB := slices.Contains(storeNames, "mariadb") || slices.Contains(storeNames, "mysql")
	if innoDB && c.simba != "" && slices.Contains(runNames, "command") {
		programs = append(programs, string(testprogram.MySQLClientPackage))
	}
	return programs
}

// install installs the missing ones of programs into the user's cache. It only prints a failure,
// because the measurements that do not need the program can still run.
func install(ctx context.Context, programs []string) {
	if len(programs) == 0 {
		return // the installer would take its own list
	}
	const installer = "github.com/simba-go/simba/internal/testkit/servers/install"
	cmd := exec.CommandContext(ctx, "go", append([]string{"run", installer}, programs...)...)
	cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
	if err := cmd.Run(); err != nil {
		fmt.Fprintln(os.Stderr, "bench: installing programs:", err)
	}
}
