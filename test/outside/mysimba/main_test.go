package main

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/registry"
)

const asCommand = "MYSIMBA_AS_COMMAND"

func TestMain(m *testing.M) {
	if os.Getenv(asCommand) != "" {
		registry.Register(registry.Scheme{Names: []string{"busy"}, Usage: "busy:", Open: openWithAJob})
		main()
	}
	m.Run()
}

// openWithAJob opens a store in which a service runs the job "report".
func openWithAJob(ctx context.Context, url string) (registry.Store, error) {
	store, err := open(ctx, url)
	if err != nil {
		return nil, err
	}
	client, err := simba.Open(ctx, store)
	if err != nil {
		return nil, err
	}
	running := make(chan struct{})
	_, err = client.Schedule("report", simba.Rate(time.Hour), func(context.Context, *simba.Term) error {
		running <- struct{}{}
		return nil
	}, simba.Retry(1, time.Hour))
	if err == nil {
		<-running
	}
	return store, err
}

func TestCommandUsesRegisteredStores(t *testing.T) {
	for args, want := range map[string]string{
		"doctor --store mystore:":               "opened in",
		"lock a --store mystore: -- go version": "go version",
		"jobs --store busy:":                    "rate 1h",
		"free report --now --yes --store busy:": `has lost "report"`,
	} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], strings.Fields(args)...)
		cmd.Env = append(os.Environ(), asCommand+"=1")
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: want %q, got %v:\n%s", args, want, err, out)
		}
	}
}
