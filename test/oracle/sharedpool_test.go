//go:build linux

package oracle_test

import (
	"cmp"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/internal/testkit/proxy"
)

// BenchmarkSharedPool measures postgres.New with the last release and with this code, in turns. Each
// iteration is one turn, and the result is the median ratio of the speeds.
func BenchmarkSharedPool(b *testing.B) {
	old := buildProgram(b, extract(b, resolve(b, cmp.Or(*oldCommit, lastRelease()))), "sharedpool")
	next := buildProgram(b, root, "sharedpool")
	server := postgres.For(b)
	must(registry.Migrate(b.Context(), server.URL, backend.MigrateOptions{}))
	distant := must(proxy.New(server.Addr))
	defer distant.Close()
	distant.Delay(10 * time.Millisecond)
	for _, place := range []struct{ name, addr string }{{"local", server.Addr}, {"20ms", distant.Addr}} {
		url := strings.Replace(server.URL, server.Addr, place.addr, 1) + "&pool_max_conns=16"
		for _, flags := range []string{"-callers=1", "-callers=32", "-callers=1000", "-callers=32 -once"} {
			speed := func(program string) float64 {
				out := must(exec.Command(program, append(strings.Fields(flags), "-store", url)...).Output())
				return must(strconv.ParseFloat(string(out), 64))
			}
			b.Run(fmt.Sprint(place.name, flags), func(b *testing.B) {
				var ratios []float64
				for b.Loop() {
					ratios = append(ratios, speed(next)/speed(old))
				}
				slices.Sort(ratios)
				b.ReportMetric(ratios[len(ratios)/2], "new/old")
			})
		}
	}
}

// buildProgram builds a program of this folder with the source of a version, and returns its path.
func buildProgram(b *testing.B, source, name string) string {
	program := filepath.Join(b.TempDir(), name)
	execute(b, source, "go", "build", "-modfile", filepath.Join(root, "go.mod"), "-o", program,
		filepath.Join(root, "test/oracle", name, "main.go"))
	return program
}
