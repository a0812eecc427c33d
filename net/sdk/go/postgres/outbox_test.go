package postgres

import (
	"database/sql"
	"log"
	"strings"
	"testing"
)

func TestOutboxWarnsOnceAboutAPool(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)
	hasWarnedOfAutocommit.Store(false)
	for i, tx := range []Querier{&sql.Tx{}, struct{ *sql.Tx }{}, struct{ *sql.DB }{}, &sql.DB{}} {
		err := schema{}.warnIfCommitted(t.Context(), tx)
		if warnings := strings.Count(logged.String(), "is a pool"); err != nil || warnings != i/2 {
			t.Fatalf("call %d: %d warnings, error %v", i, warnings, err)
		}
	}
}
