package kubernetes

import (
	"net/http"
	"slices"
	"strings"
)

// restartMessages has parts of the messages that mean a restart, for the codes that have other
// causes too. The API server passes on the errors of its etcd with the code 500.
//
// A server that has started, but has not read its roles yet, may answer 403. That cannot be told
// from a missing permission.
var restartMessages = map[int][]string{
	http.StatusTooManyRequests: {
		"apiserver is shutting down",
		"apiserver hasn't been fully initialized",
	},
	http.StatusInternalServerError: {
		"etcdserver: leader changed",
		"etcdserver: no leader",
		"etcdserver: request timed out",
		"etcdserver: server stopped",
		"raft proposal dropped",
		"code = Unavailable",
	},
}

// isRestart reports whether the API server or its etcd is stopping, starting or electing a leader.
func (e *statusError) isRestart() bool {
	if e.Code >= http.StatusBadGateway && e.Code <= http.StatusGatewayTimeout {
		return true
	}
	return slices.ContainsFunc(restartMessages[e.Code], func(part string) bool { return strings.Contains(e.Message, part) })
}
