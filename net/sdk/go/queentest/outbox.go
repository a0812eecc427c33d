package queentest

import (
	"cmp"
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// An Outbox is a PostgreSQL outbox for [Broker.RelayOutbox].
type Outbox struct {
	// DB lets [Broker.Settle] see the unpublished rows. It needs SELECT on outbox and outbox_rejected.
	DB *sql.DB
	// URL is the relay's libpq connection string for the same database.
	URL string
	// Schema is "queen" by default.
	Schema string
	// Flags are further flags of "queenctl outbox run", such as the token that the settings require.
	Flags []string
}

type relay struct {
	*process
	db       *sql.DB
	schema   string // quoted
	rejected int    // the rejected rows that the test has not caused
}

// RelayOutbox publishes an outbox's committed rows until the test ends. [Broker.Settle] and
// [Broker.Advance] then also wait for those rows, and end the test if the broker rejects one.
//
// It starts the program that the variable QUEENCTL names, or else the queenctl beside queend.
func (b *Broker) RelayOutbox(outbox Outbox) {
	b.t.Helper()
	if outbox.DB == nil || outbox.URL == "" {
		b.t.Fatalf("queentest: RelayOutbox needs Outbox.DB and Outbox.URL")
	}
	program, err := exec.LookPath(cmp.Or(os.Getenv("QUEENCTL"), filepath.Join(filepath.Dir(brokerProgram(b.t)), "queenctl")))
	if err != nil {
		b.t.Fatalf("queentest: %v; set QUEENCTL to the path of queenctl", err)
	}
	schema, directory := cmp.Or(outbox.Schema, "queen"), b.t.TempDir()
	r := &relay{db: outbox.DB, schema: `"` + strings.ReplaceAll(schema, `"`, `""`) + `"`}
	_, r.rejected, err = r.countRows()
	must(b.t, err)
	connectionFile := filepath.Join(directory, "database")
	must(b.t, os.WriteFile(connectionFile, []byte(outbox.URL), 0o600))
	arguments := []string{
		"outbox", "run", fmt.Sprint("queentest-", len(b.relays)), "--server", b.URL, "--database-file", connectionFile, "--schema", schema,
	}
	// libpq reads the environment, but the developer's own context and token must not apply.
	environment := append(os.Environ(), "QUEEN_CONFIG="+filepath.Join(directory, "config.yaml"), "QUEEN_TOKEN=")
	r.process = startProcess(b.t, program, append(arguments, outbox.Flags...), environment)
	b.relays = append(b.relays, r)
}

func (r *relay) countRows() (waiting, rejected int, err error) {
	query := "SELECT (SELECT count(*) FROM " + r.schema + ".outbox), (SELECT count(*) FROM " + r.schema + ".outbox_rejected)"
	err = r.db.QueryRow(query).Scan(&waiting, &rejected)
	return waiting, rejected, err
}

// unpublished describes an outbox that has committed rows. The relay deletes a row after publishing it.
func (b *Broker) unpublished() string {
	b.t.Helper()
	for _, r := range b.relays {
		waiting, rejected, err := r.countRows()
		must(b.t, err)
		switch {
		case rejected > r.rejected:
			b.t.Fatalf("queentest: the broker rejected a row of the outbox:\n%s", r.output())
		case r.hasExited():
			b.t.Fatalf("queentest: the relay has ended:\n%s", r.output())
		case waiting > 0:
			return fmt.Sprintf("the outbox has %d unpublished rows:\n%s", waiting, r.output())
		}
		r.rejected = rejected
	}
	return ""
}
