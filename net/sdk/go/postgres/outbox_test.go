package postgres

import (
	"database/sql"
	"log"
	"strings"
	"testing"

	"queen"
)

func TestOutboxWarnsOnceAboutAPool(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)
	for i, tx := range []Querier{&sql.Tx{}, &sql.DB{}, &sql.DB{}} {
		// The invalid payload ends the call before its statement.
		_, err := Push(t.Context(), Outbox{Tx: tx}, queen.DefineQueue[any]("q"), any(func() {}))
		if warnings := strings.Count(logged.String(), "is a pool"); err == nil || warnings != min(i, 1) {
			t.Fatalf("call %d: %d warnings, error %v", i, warnings, err)
		}
	}
}
