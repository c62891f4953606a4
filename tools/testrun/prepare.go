package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
)

// prepare installs and compiles what the jobs need, so that no test competes with the compiler.
// Without a C compiler, it turns off the race detector in jobs.
func (r *runner) prepare(ctx context.Context, jobs []job) error {
	if slices.ContainsFunc(jobs, func(j job) bool { return j.race }) && !r.hasRaceDetector(ctx) {
		const reason = "the race detector: it needs cgo, a C compiler and the headers of the C library"
		if os.Getenv("CI") == "true" {
			return errors.New("missing " + reason)
		}
		r.report.omit(reason)
		for i := range jobs {
			jobs[i].race = false
		}
	}
	var installer sync.WaitGroup
	defer installer.Wait()
	installer.Go(func() { r.install(ctx, jobs) })
	return r.compile(ctx, jobs)
}

func (r *runner) hasRaceDetector(ctx context.Context) bool {
	return r.command(ctx, "go", "build", "-race", "runtime/race", "runtime/cgo").Run() == nil
}

// install installs missing servers. If that fails, the tests that need them say so.
func (r *runner) install(ctx context.Context, jobs []job) {
	if !slices.ContainsFunc(jobs, func(j job) bool { return j.run != "" }) {
		return
	}
	cmd := r.command(ctx, "go", "run", "./internal/testkit/servers/install")
	if !slices.ContainsFunc(jobs, func(j job) bool { return j.part != quick }) {
		cmd.Args = append(cmd.Args, "redis-server", "postgres", "mariadbd")
	}
	cmd.Stdout, cmd.Stderr = r.report.out, r.report.out
	if err := cmd.Run(); err != nil && ctx.Err() == nil {
		r.report.printf("test: continuing without the programs that could not be installed\n")
	}
}

func (r *runner) compile(ctx context.Context, jobs []job) error {
	type build struct {
		module string
		race   bool
	}
	targets := make(map[build][]string)
	for _, j := range jobs {
		b := build{j.module, j.race}
		targets[b] = append(targets[b], j.target())
	}
	r.report.printf("test: the first run on a machine compiles for some minutes\n")
	for b, packages := range targets {
		r.report.printf("test: compiling %s/...%s\n", b.module, raceRemark(b.race))
		args := []string{"list", "-export", "-test", "-buildvcs=false", fmt.Sprint("-race=", b.race)}
		if err := r.build(ctx, b.module, append(args, packages...)...); err != nil {
			return err
		}
	}
	if !slices.ContainsFunc(jobs, func(j job) bool { return j.part != "" && j.module != "." }) {
		return nil
	}
	for module, tool := range builtServers {
		r.report.printf("test: compiling %s in %s\n", tool, module)
		if err := r.build(ctx, module, "tool", "-n", tool); err != nil {
			return err
		}
	}
	return nil
}

func (r *runner) build(ctx context.Context, module string, args ...string) error {
	cmd := r.command(ctx, "go", append([]string{"-C", module}, args...)...)
	cmd.Stderr = r.report.out
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("compiling the module in %s: %w", module, err)
	}
	return nil
}
