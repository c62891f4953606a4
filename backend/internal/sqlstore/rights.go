package sqlstore

import (
	"strings"

	"github.com/simba-go/simba/backend"
)

// RightsFindings returns a finding if a user lacks privileges, each of the form "UPDATE ON table".
func RightsFindings(missing []string) []backend.Finding {
	if len(missing) == 0 {
		return nil
	}
	return []backend.Finding{{
		Check: "rights", Status: backend.Warning,
		Text:   "the user lacks privileges that a client needs, so calls for leases or job records can fail",
		Advice: grantAdvice(missing),
	}}
}

func grantAdvice(missing []string) string {
	return "GRANT " + strings.Join(missing, " TO <user>; GRANT ") + " TO <user>"
}
