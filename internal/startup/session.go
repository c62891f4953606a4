package startup

import (
	"github.com/simba-go/simba/internal/startup/neterr"
	"github.com/simba-go/simba/internal/startup/setting"
)

// OnRefusal returns a function for the errors of opening a session, which the session would repeat
// forever. That function calls refuse if waiting cannot help, with an error that [IsRefusal] accepts.
// kind is that of an [Address], and awaits says that the caller waits for the end of an outage.
func OnRefusal(kind string, awaits bool, refuse func(error)) func(error) {
	grace := Grace{Kind: kind}
	return func(err error) {
		// Kubernetes receives its first request only now. Other stores have found this in Open.
		if awaits && kind == "kubernetes" && neterr.Find(err, isWrongTLS) != nil {
			err = setting.Mismatch(err)
		}
		retries := !IsRefusal(err)
		if awaits {
			retries = grace.ShouldRetry(retries)
		}
		if !retries {
			refuse(err)
		}
	}
}
