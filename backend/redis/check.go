package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	goredis "github.com/redis/go-redis/v9"

	"github.com/simba-go/simba/internal/startup/setting"
)

// checkServer returns an error if the store cannot use the server.
func (s *Store) checkServer(ctx context.Context, asCluster, optionalIdentity bool) error {
	answer, err := s.do(ctx, call{script: checkScript})
	if err != nil {
		return explainOpenError(err, asCluster)
	}
	var r replyReader
	fields := r.fields(answer, 3)
	if fields == nil {
		return s.wrapErr(r.err)
	}
	info, refused, writes := r.text(fields[0]), r.texts(fields[1]), r.number(fields[2]) == 1
	if r.err != nil {
		return s.wrapErr(r.err)
	}
	if identityOf(info) == "" {
		if info, err = s.findIdentity(ctx, optionalIdentity); err != nil {
			return err
		}
	}
	s.review(ctx, info)
	if role := infoField(info, "role"); writes && role != "" && role != "master" {
		return s.wrapErr(fmt.Errorf("%w (READONLY the role of the server is %s)", ErrReplica, role))
	}
	if !asCluster && serverMode(info) == "cluster" {
		return s.wrapErr(ErrCluster) // this node has the slot of the namespace now, but the slot can move
	}
	return s.wrapErr(checkReport(info, refused))
}

// serverMode returns "standalone" or "cluster". Valkey has its own name for the field.
func serverMode(info string) string {
	return cmp.Or(infoField(info, "redis_mode"), infoField(info, "server_mode"))
}

// checkFormat returns s, or closes it if it cannot use the keys of the namespace. It also opens the
// first connection for renewals, so that the first renewal does not have to wait for it.
func (s *Store) checkFormat(ctx context.Context) (*Store, error) {
	if _, err := s.do(ctx, call{script: versionScript, renewal: true}); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// findIdentity sets s.identity for a server whose scripts cannot read it, and returns the output of INFO.
func (s *Store) findIdentity(ctx context.Context, optional bool) (info string, err error) {
	info, err = s.info(ctx)
	_, refused := errors.AsType[goredis.Error](err)
	switch {
	case err != nil && !refused && !errors.Is(err, ErrPermission):
		return "", err
	case identityOf(info) != "":
		s.identity = besideScript
	case optional:
		s.identity = noIdentity
	case errors.Is(err, ErrPermission):
		return "", fmt.Errorf("%w; the store needs the command INFO", err)
	default:
		return "", s.wrapErr(errNoIdentity)
	}
	return info, nil
}

// checkReport returns an error if the store cannot use the server. The arguments are the results of check.lua.
func checkReport(info string, refused []string) error {
	// The version comes first, because it explains why an old server refuses commands.
	if version := infoField(info, "redis_version"); tooOld(version) {
		return fmt.Errorf("%w: the server is Redis %s; want 6.2 or later", ErrVersion, version)
	}
	if err := refusedError(refused); err != nil {
		return err
	}
	return checkEviction(info)
}

// checkEviction returns an error if the server may evict keys of the store.
func checkEviction(info string) error {
	// The volatile policies evict only keys that expire, which are those of rate limits.
	if policy := infoField(info, "maxmemory_policy"); policy != "" && policy != "noeviction" && !strings.HasPrefix(policy, "volatile-") {
		return fmt.Errorf("%w (maxmemory-policy is %q)", ErrEviction, policy)
	}
	return nil
}

// refusedError returns an error if the server refused commands. Each element has the form "COMMAND ARGUMENT: ERROR".
//
// The check leaves out TIME, HLEN, WAIT, CLIENT SETNAME, CONFIG GET and the commands of rate limits.
// Without HLEN, a renewal lists all leases of its session whenever one has changed.
func refusedError(refused []string) error {
	if len(refused) == 0 {
		return nil
	}
	_, message, _ := strings.Cut(refused[0], ": ")
	if err := explain(errors.New(message)); !errors.Is(err, ErrPermission) {
		return fmt.Errorf("the server refused the command %s (%w)", refused[0], err)
	}
	return fmt.Errorf("%w; refused commands: %s; docs/backends/redis.md lists all necessary permissions", ErrPermission, strings.Join(refused, "; "))
}

// explainOpenError adds the probable cause to the error of a server that could not run check.lua.
func explainOpenError(err error, asCluster bool) error {
	var serverErr goredis.Error
	switch {
	case asCluster, !errors.As(err, &serverErr):
		return err
	case goredis.HasErrorPrefix(serverErr, "MOVED"), goredis.HasErrorPrefix(serverErr, "CLUSTERDOWN"):
		return fmt.Errorf("%w: %w", ErrCluster, err)
	case strings.Contains(serverErr.Error(), "unknown command"):
		return setting.Mismatch(fmt.Errorf("%w; if this is a Sentinel, the URL needs the parameter master_name", err))
	}
	return err
}

// infoField returns the value of a field in the output of INFO.
func infoField(info, name string) string {
	for line := range strings.Lines(info) {
		if value, ok := strings.CutPrefix(line, name+":"); ok {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

// infoNumber returns the value of a numeric field in the output of INFO, or 0.
func infoNumber(info, name string) int64 {
	n, _ := strconv.ParseInt(infoField(info, name), 10, 64)
	return n
}

// tooOld reports whether a version is below 6.2. It accepts versions that are not numbers, such as those of custom builds.
func tooOld(version string) bool {
	major, rest, _ := strings.Cut(version, ".")
	minor, _, _ := strings.Cut(rest, ".")
	a, err := strconv.Atoi(major)
	b, err2 := strconv.Atoi(minor)
	return err == nil && err2 == nil && (a < 6 || a == 6 && b < 2)
}
