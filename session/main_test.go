package session_test

import (
	"testing"

	"go.uber.org/goleak"

	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
