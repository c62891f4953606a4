package stores

import (
	"crypto/tls"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"slices"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/mysql"
	"github.com/simba-go/simba/backend/postgres"
	"github.com/simba-go/simba/backend/sqlite"
	"github.com/simba-go/simba/internal/setting"
)

// IsOutage reports whether an error of opening the store may end by itself, as during a restart or
// a failover. For a server, that is each error except a wrong URL, login or version.
func (l Location) IsOutage(err error) bool {
	if l.Kind == "sqlite" { // it waits for a busy file itself, and the other errors are about the path
		return errors.Is(err, sqlite.ErrFull)
	}
	return !isMistake(err)
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// isMistake reports whether err shows a wrong URL, login or version. An unknown host name does not:
// Docker and Kubernetes remove the name of a server while it restarts.
func isMistake(err error) bool {
	var (
		state       interface{ SQLState() string }
		operation   *net.OpError
		response    interface{ HTTPStatusCode() int }
		file        *fs.PathError
		certificate *tls.CertificateVerificationError
		plainText   tls.RecordHeaderError
	)
	switch {
	case isAny(err, backend.ErrURL, setting.ErrMismatch, backend.ErrPermission, backend.ErrVersion, http.ErrSchemeMismatch):
		return true
	case errors.As(err, &file), errors.As(err, &certificate), errors.As(err, &plainText):
		return true
	case isAny(err, postgres.ErrNoSchema, mysql.ErrNoSchema): // like an old version, it needs a migration
		return true
	case errors.As(err, &state):
		return state.SQLState() == "3D000" // the database of the URL does not exist
	case errors.As(err, &operation):
		return operation.Op == "remote error" // an alert of TLS
	case errors.As(err, &response):
		code := response.HTTPStatusCode()
		return code >= 300 && code < 500 && code != http.StatusRequestTimeout && code != http.StatusTooManyRequests
	}
	return false
}
