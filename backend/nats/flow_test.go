package nats_test

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

func TestDoctorNoticesAMissingPermissionForFlowControl(t *testing.T) {
	t.Parallel()
	manual := string(must(os.ReadFile("../../docs/backends/nats.md")))
	subjects := regexp.MustCompile(`\$(JS|KV)\.[\w.*>]+`).FindAllString(manual, -1)
	for _, missing := range []string{"", "$JS.FC.KV_billing.>", "$JS.FC.*.*.KV_billing.>"} {
		allowed := slices.DeleteFunc(slices.Clone(subjects), func(s string) bool { return s == missing })
		options := serverOptions(t.TempDir(), -1)
		options.Users = []*server.User{{
			Username: "app", Password: "p",
			Permissions: &server.Permissions{Publish: &server.SubjectPermission{Allow: allowed}},
		}}
		store := openStore(t, "nats://app:p@"+startWith(t, options).Addr().String()+"?bucket=billing")
		for range 2 { // the connection remembers the first refusal
			if got := drivertest.Statuses(t, store); (got["notifications"] == backend.Warning) != (missing != "") {
				t.Errorf("with the manual's subjects except %q: got %v", missing, got)
			}
		}
	}
}
