package postgres

import (
	"context"
	"database/sql"
	"errors"
	"strings"
)

const schemaVersion = 1

// A Querier runs statements in a transaction. A [*sql.Tx] is one, as are the transactions of most ORMs.
// For a native transaction of pgx, use [Pgx].
type Querier interface {
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// A schema runs statements against the tables of "queenctl postgres schema", and explains their errors.
type schema struct {
	identifier string
	grants     string // that the statements need
}

func newSchema(name, grants string) (schema, error) {
	if name == "" || len(name) > 63 || strings.Contains(name, "\x00") {
		return schema{}, errors.New("the schema must be a name of 1 to 63 bytes")
	}
	return schema{`"` + strings.ReplaceAll(name, `"`, `""`) + `"`, grants}, nil
}

// scan reads the only row of a statement.
func (s schema) scan(ctx context.Context, tx Querier, query string, arguments []any, columns ...any) error {
	switch err := scanRow(ctx, tx, query, arguments, columns); {
	case hasState(err, missingObject):
		return s.missing(err)
	case hasState(err, denied):
		return newError("database_privileges", "%w; grant this role USAGE on schema %s, SELECT on meta, %s", err, s.identifier, s.grants)
	case hasState(err, readOnly):
		return newError("database_read_only", "%w; connect to the primary and use a read-write transaction", err)
	default:
		return err
	}
}

// scanVerified selects expressions, and verifies the schema's version in the same round trip.
func (s schema) scanVerified(ctx context.Context, tx Querier, expressions string, arguments []any, columns ...any) error {
	var version int
	err := s.scan(ctx, tx, "SELECT "+expressions+", version FROM "+s.identifier+".meta", arguments, append(columns, &version)...)
	if errors.Is(err, sql.ErrNoRows) {
		return s.missing(err)
	}
	if err != nil || version == schemaVersion {
		return err
	}
	return newError("database_schema_version", "schema %s has version %d, but this SDK supports version %d; upgrade queen-sdk for Go",
		s.identifier, version, schemaVersion)
}

func (s schema) missing(cause error) error {
	return newError("database_schema_missing",
		`schema %s is missing from this database, or incomplete (%w); apply the output of "queenctl postgres schema"`, s.identifier, cause)
}
