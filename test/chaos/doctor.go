package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/test/chaos/deployment"
)

// askDoctor returns what simba doctor says about an event.
func askDoctor(ctx context.Context, d *deployment.Deployment, event deployment.Event) (finding backend.Finding, err error) {
	err = persist(ctx, time.Minute, func(ctx context.Context) error {
		store, err := d.Open(ctx)
		if err != nil {
			return err
		}
		defer store.Close()
		findings, err := store.(backend.Diagnoser).Diagnose(ctx)
		if i := slices.IndexFunc(findings, func(f backend.Finding) bool { return f.Check == string(event) }); i >= 0 {
			finding = findings[i]
		}
		return err
	})
	if err == nil && finding.Check == "" {
		err = fmt.Errorf("doctor says nothing about a %s", event)
	}
	return finding, err
}

// risking calls inject, which causes an event. If the deployment can lose records in it, doctor must
// have said so before. A warning alone excuses nothing: most are about power failures, which no fault causes.
func (l *callLog) risking(ctx context.Context, d *deployment.Deployment, event deployment.Event, inject func() error) error {
	if !slices.Contains(d.LosesRecords, event) {
		return inject()
	}
	finding, err := askDoctor(ctx, d, event)
	if err != nil {
		return err
	}
	if finding.Status == backend.OK {
		return fmt.Errorf("a %s can lose job records here, but doctor says: %s", event, finding.Text)
	}
	return l.during(lossEvent, inject)
}
