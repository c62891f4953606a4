package deployment

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"syscall"

	"github.com/simba-go/simba/internal/testkit/servers"
)

// Patroni is PostgreSQL with an asynchronous standby, whose failovers Patroni makes. Each fault
// returns when a primary accepts writes again.
type Patroni struct {
	// URL has both servers. The database has no tables yet.
	URL string

	cluster *servers.Patroni
	admins  []database
	primary int
	opened  Deployment // only for its cleanups
}

// StartPatroni starts etcd and two members.
func StartPatroni() (*Patroni, error) {
	cluster, err := servers.NewPatroni()
	if err != nil {
		return nil, err
	}
	p := &Patroni{cluster: cluster}
	p.opened.onStop(cluster.Stop)
	p.URL = fmt.Sprintf("postgres://postgres@%s,%s/postgres?sslmode=disable", cluster.Members[0].Addr, cluster.Members[1].Addr)
	for _, member := range cluster.Members {
		db, err := p.opened.connect("pgx", member.URL)
		if err != nil {
			return nil, errors.Join(err, p.Stop())
		}
		p.admins = append(p.admins, db)
	}
	return p, nil
}

// Stop ends the servers and removes their data.
func (p *Patroni) Stop() error { return p.opened.Stop() }

// Settle waits until the standby has all that the primary has written, and Patroni knows that it runs.
func (p *Patroni) Settle(ctx context.Context) error {
	return await(ctx, "the standby follows", func(ctx context.Context) error {
		state, err := p.call(ctx, http.MethodGet, "/cluster", "")
		running := strings.Count(state, `"running"`) + strings.Count(state, `"streaming"`)
		return errors.Join(expect(running == 2, state, err),
			p.admins[p.primary].holds(ctx, "SELECT sync_state = 'async' AND flush_lsn >= pg_current_wal_flush_lsn() FROM pg_stat_replication"))
	})
}

// SwitchOver asks Patroni to let the members change their roles.
func (p *Patroni) SwitchOver(ctx context.Context) error {
	if _, err := p.call(ctx, http.MethodPost, "/switchover", fmt.Sprintf(`{"leader": "m%d"}`, p.primary)); err != nil {
		return err
	}
	return p.awaitPrimary(ctx, 1-p.primary)
}

// Restart asks Patroni to restart the primary.
func (p *Patroni) Restart(ctx context.Context) error {
	if _, err := p.call(ctx, http.MethodPost, "/restart", "{}"); err != nil {
		return err
	}
	return p.awaitPrimary(ctx, p.primary)
}

// KillPrimary calls lost while the standby receives nothing. Then it ends the primary and its
// Patroni, as the death of their host does. No further fault may follow.
func (p *Patroni) KillPrimary(ctx context.Context, lost func() error) error {
	member := p.cluster.Members[p.primary]
	text, err := os.ReadFile(member.Path("data/postmaster.pid"))
	if err != nil {
		return err
	}
	firstLine, _, _ := strings.Cut(string(text), "\n")
	server, err := strconv.Atoi(firstLine)
	if err != nil {
		return err
	}
	var sender int
	if err := p.admins[p.primary].QueryRowContext(ctx, "SELECT pid FROM pg_stat_replication").Scan(&sender); err != nil {
		return err
	}
	err = errors.Join(syscall.Kill(sender, syscall.SIGSTOP), lost(),
		syscall.Kill(member.Pid(), syscall.SIGKILL), syscall.Kill(server, syscall.SIGQUIT), syscall.Kill(sender, syscall.SIGKILL))
	if err != nil {
		return err
	}
	return p.awaitPrimary(ctx, 1-p.primary)
}

func (p *Patroni) awaitPrimary(ctx context.Context, member int) error {
	p.primary = member
	return await(ctx, "a primary accepts writes", func(ctx context.Context) error {
		return p.admins[member].holds(ctx, "SELECT NOT pg_is_in_recovery()")
	})
}

// call sends a request to the REST API of the primary.
func (p *Patroni) call(ctx context.Context, method, path, body string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+p.cluster.APIs[p.primary]+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	return string(answer), expect(response.StatusCode == http.StatusOK, string(answer), err)
}
