package status_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/simba-go/simba/internal/testkit/testmachine"
)

func TestMain(m *testing.M) {
	testmachine.UseUTC() // the page shows local times
	goleak.VerifyTestMain(m)
}
