package postgres

import (
	"context"
	"fmt"
	"os"
	"reflect"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// The configuration of a pool of pgxpool.New2 cannot open connections, so the store translates it.
// pgx may still change that API in a minor version. This file therefore uses reflection: a program
// with a newer pgx compiles, and an unknown option causes an error instead of being ignored.

// new2Variables choose the server or restrict TLS, and only pgxpool.New2 reads them.
var new2Variables = []string{"PGHOSTADDR", "PGSSLMINPROTOCOLVERSION", "PGSSLMAXPROTOCOLVERSION"}

// configOf returns a configuration for connections like those of the caller's pool.
func configOf(p *pgxpool.Pool) (*pgxpool.Config, error) {
	from := p.Config()
	options := reflect.ValueOf(from.ConnConfig).Elem().FieldByName("Connect2Options")
	if from.ConnConfig.DialFunc != nil || !options.IsValid() || options.IsZero() {
		return from, nil
	}
	for _, name := range new2Variables {
		if os.Getenv(name) != "" {
			return nil, cannotApply("the variable " + name)
		}
	}
	config, _, err := ParseURL(from.ConnString())
	if err != nil {
		return nil, err
	}
	// New2 also reads the files of passwords and CAs for each connection.
	config.BeforeConnect = rereadCredentials(from.ConnString())
	config.AfterConnect, config.PrepareConn = from.AfterConnect, from.PrepareConn
	config.AfterRelease, config.BeforeClose = from.AfterRelease, from.BeforeClose
	config.MaxConnLifetime, config.MaxConnLifetimeJitter = from.MaxConnLifetime, from.MaxConnLifetimeJitter
	config.MaxConns, config.MaxConnIdleTime = from.MaxConns, from.MaxConnIdleTime
	config.HealthCheckPeriod = from.HealthCheckPeriod
	return config, applyOptions(config, reflect.Indirect(options))
}

// applyOptions copies each option that is set to the field of config.ConnConfig with its name and type.
func applyOptions(config *pgxpool.Config, options reflect.Value) error {
	for i := range options.NumField() {
		field, option := options.Type().Field(i), options.Field(i)
		if option.IsZero() {
			continue
		}
		if !field.IsExported() {
			return cannotApply("the option " + field.Name)
		}
		if field.Anonymous {
			if err := applyOptions(config, option); err != nil {
				return err
			}
			continue
		}
		if hook, ok := option.Interface().(afterConnect); ok && field.Name == "AfterConnect" {
			config.AfterConnect = inTurn(hook, config.AfterConnect)
			continue
		}
		option = reflect.Indirect(option)
		target := reflect.ValueOf(config.ConnConfig).Elem().FieldByName(field.Name)
		if !target.CanSet() || !option.Type().AssignableTo(target.Type()) {
			return cannotApply("the option " + field.Name)
		}
		target.Set(option)
	}
	return nil
}

// afterConnect is the type of the hook pgxpool.Config.AfterConnect.
type afterConnect = func(context.Context, *pgx.Conn) error

// inTurn returns a hook that calls first, and then second unless that is nil.
func inTurn(first, second afterConnect) afterConnect {
	return func(ctx context.Context, conn *pgx.Conn) error {
		if err := first(ctx, conn); err != nil || second == nil {
			return err
		}
		return second(ctx, conn)
	}
}

func cannotApply(what string) error {
	return invalid(fmt.Errorf("the store opens its own connections, and cannot apply %s of a pool of pgxpool.New2; "+
		"pass a pool of pgxpool.NewWithConfig, or call postgres.Open", what))
}
