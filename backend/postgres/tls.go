package postgres

import (
	"context"
	"os"
	"strings"

	"github.com/jackc/pgx/v5"
)

// rereadCertificates returns a hook that reads the URL's file of CAs for each connection, because
// it may be replaced while the program runs. pgx reads it only when it parses the URL. The hook is
// nil if there is no such file.
func rereadCertificates(url string) beforeConnect {
	if !strings.Contains(url, "sslrootcert") && os.Getenv("PGSSLROOTCERT") == "" {
		return nil
	}
	return func(_ context.Context, c *pgx.ConnConfig) error {
		text, _, _ := cutOptions(url) // the URL was parsed before
		current, err := pgx.ParseConfig(text)
		if err != nil {
			return withoutURL(err)
		}
		c.Host, c.Port, c.TLSConfig, c.Fallbacks = current.Host, current.Port, current.TLSConfig, current.Fallbacks
		return nil
	}
}
