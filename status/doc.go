// Package status has HTTP handlers for operators: a page that says who leads, since when, and whether the leases of this
// process are safe, and the probes for liveness, readiness and leadership. They only read, and ask for no password.
//
//	http.Handle("/leases", status.Page(client))
//	http.Handle("/livez", status.Live(client))
//	http.Handle("/readyz", status.Ready(client))
//	http.Handle("/leader", status.Leader(client, "api"))
package status
