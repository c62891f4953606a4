// Command install installs missing programs for tests into the user's cache. An argument is a program,
// such as postgres, or a package of conda-forge, such as valkey-server=9.1. Without arguments, it
// installs what make test-all needs.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/simba-go/simba/internal/testkit/testmachine"
	"github.com/simba-go/simba/internal/testkit/testprogram"
)

var all = []string{
	"redis-server", "postgres", "mariadbd", "mariadb-dump", "pgbouncer", "java", "zookeeper.jar",
	"chromium", "promtool",
	string(testprogram.MySQLPackage), string(testprogram.KubernetesPackage), string(testprogram.KubeEtcdPackage),
}

func main() {
	testmachine.UseDefaultUmask() // under root, some servers run as a different user
	names := os.Args[1:]
	if len(names) == 0 {
		names = all
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := 0
	for _, name := range names {
		if isInstalled(name) {
			continue
		}
		fmt.Printf("installing %s in %s\n", name, testprogram.Cache())
		if err := install(ctx, name); err != nil {
			fmt.Fprintf(os.Stderr, "cannot install %s: %v\n", name, err)
			code = 1
		} else {
			fmt.Println("installed", name)
		}
		if ctx.Err() != nil {
			break
		}
	}
	stop()
	os.Exit(code)
}

func isPackage(name string) bool { return strings.Contains(name, "=") }

func isInstalled(name string) bool {
	if isPackage(name) {
		return testprogram.Package(name).Installed()
	}
	_, err := testprogram.Find(name, "")
	return err == nil
}

func install(ctx context.Context, name string) error {
	if isPackage(name) {
		return testprogram.Package(name).Install(ctx)
	}
	return testprogram.Install(ctx, name)
}
