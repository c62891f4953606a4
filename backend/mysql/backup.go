package mysql

import (
	"context"

	"github.com/simba-go/simba/backend"
)

// otherTables counts the tables in the store's database that are not Simba's, as far as the user may
// see them.
const otherTables = "SELECT 'other_tables', COUNT(*) FROM information_schema.tables " +
	"WHERE table_schema = DATABASE() AND LEFT(table_name, 6) <> 'simba_'"

// diagnoseBackup says whether the backup of an application can affect the store, and the reverse.
func (s *Store) diagnoseBackup(ctx context.Context) (backend.Finding, error) {
	settings := make(map[string]string)
	if err := s.readSettings(ctx, settings, otherTables); err != nil {
		return backend.Finding{}, err
	}
	if settings["other_tables"] == "0" {
		return backend.Finding{
			Check: "backup", Status: backend.OK,
			Text: "the database has only Simba's tables; a dump that includes it needs --single-transaction",
		}, nil
	}
	return backend.Finding{
		Check: "backup", Status: backend.Warning,
		Text: "the database has other tables too: a plain mysqldump of it locks Simba's tables, which ends all terms, " +
			"and --routines fails for users who may not read Simba's procedures",
		Advice: "dump with --single-transaction; for --routines, let the backup's user run the SQL of simba migrate --print; " +
			"or move Simba to a separate database with simba copy",
	}, nil
}
