package command

import (
	"fmt"
	"math"
	"time"

	"github.com/simba-go/simba"
	"github.com/spf13/cobra"
)

// warnOfLongGrace warns if the user has set a grace period that the lease cannot cover. A handover
// ends at the deadline that the term had at its start, which is nearest just before a renewal.
func (a *app) warnOfLongGrace(cmd *cobra.Command, _ []string) {
	flag := cmd.Flags().Lookup("grace")
	if flag == nil || !flag.Changed || simba.CheckOptions(a.global.options()...) != nil {
		return
	}
	grace, _ := time.ParseDuration(flag.Value.String()) // zero is empty
	p := a.global.params()
	certain := p.ClockBound().LocalValidity(p.Lease) - p.RenewInterval
	if grace <= certain {
		return
	}
	usable := 1 - p.Drift
	if a.global.renew == 0 {
		usable -= p.RenewInterval.Seconds() / p.Lease.Seconds() // it grows with the lease
	}
	enough := math.Ceil((grace.Seconds() + p.Margin.Seconds() + a.global.renew.Seconds()) / usable)
	a.global.logger().Warn(fmt.Sprintf("simba: with --lease %v, CMD may be killed after %v of --grace %v; use --lease %.0fs or more",
		p.Lease, certain.Truncate(10*time.Millisecond), grace, enough))
}
