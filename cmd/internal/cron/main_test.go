package cron

import (
	"testing"

	"github.com/simba-go/simba/internal/testkit/testmachine"
)

func TestMain(m *testing.M) {
	testmachine.UsePlainSettings() // a crontab that others may write is refused
	m.Run()
}
