package stores

import (
	"context"
	"crypto/tls"
	"database/sql/driver"
	"errors"
	"io"
	"io/fs"
	"net"
	"net/http"
	"slices"
	"strings"

	gomysql "github.com/go-sql-driver/mysql"
	goredis "github.com/redis/go-redis/v9"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/mysql"
	"github.com/simba-go/simba/backend/postgres"
	"github.com/simba-go/simba/backend/redis"
)

// IsOutage reports whether an error of opening the store can end by itself, as during a restart or
// a failover. It is false for a mistake, such as a wrong URL, login or version.
func (l Location) IsOutage(err error) bool {
	if l.Kind == "sqlite" || isMistake(err) {
		return false
	}
	switch l.Kind {
	case "zookeeper", "etcd", "nats", "kubernetes", "s3": // their clients have too many errors to list
		return true
	}
	return isUnreachable(err) || isStartingSQL(err) || isStartingRedis(err)
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// isMistake reports whether err certainly needs a change by the user.
func isMistake(err error) bool {
	var (
		lookup      *net.DNSError
		operation   *net.OpError
		response    interface{ HTTPStatusCode() int }
		file        *fs.PathError
		certificate *tls.CertificateVerificationError
		plainText   tls.RecordHeaderError
	)
	switch {
	case isAny(err, backend.ErrURL, backend.ErrPermission, backend.ErrVersion, http.ErrSchemeMismatch):
		return true
	case errors.As(err, &file), errors.As(err, &certificate), errors.As(err, &plainText):
		return true
	case errors.As(err, &lookup):
		return lookup.IsNotFound
	case errors.As(err, &operation):
		return operation.Op == "remote error" // an alert of TLS
	case errors.As(err, &response):
		code := response.HTTPStatusCode()
		return code >= 300 && code < 500 && code != http.StatusRequestTimeout && code != http.StatusTooManyRequests
	}
	return false
}

func isUnreachable(err error) bool {
	var network net.Error
	return errors.As(err, &network) || isAny(err, io.EOF, io.ErrUnexpectedEOF, context.DeadlineExceeded)
}

// isStartingSQL reports whether a database starts, stops, fails over or has no free connection.
func isStartingSQL(err error) bool {
	var state interface{ SQLState() string }
	if errors.As(err, &state) {
		code := state.SQLState()
		if strings.HasPrefix(code, "57P") || strings.HasPrefix(code, "08") || code == "53300" {
			return true
		}
	}
	if e, ok := errors.AsType[*gomysql.MySQLError](err); ok {
		const tooMany, notReady, shutdown, tooManyOfUser, killed = 1040, 1047, 1053, 1203, 1927
		if slices.Contains([]uint16{tooMany, notReady, shutdown, tooManyOfUser, killed}, e.Number) {
			return true
		}
	}
	return isAny(err, driver.ErrBadConn, gomysql.ErrInvalidConn,
		postgres.ErrReadOnly, postgres.ErrLocked, mysql.ErrReadOnly, mysql.ErrLocked)
}

// isStartingRedis is like isStartingSQL.
func isStartingRedis(err error) bool {
	if reply, ok := errors.AsType[goredis.Error](err); ok {
		code, _, _ := strings.Cut(reply.Error(), " ")
		if slices.Contains([]string{"LOADING", "BUSY", "MASTERDOWN", "CLUSTERDOWN", "TRYAGAIN"}, code) {
			return true
		}
	}
	return goredis.IsMaxClientsError(err) || errors.Is(err, redis.ErrReplica)
}
