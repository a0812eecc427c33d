package postgres

import (
	"context"
	"database/sql"
	"strings"
)

// Pgx lets [Outbox] and [Once] use a native transaction of pgx 4 or 5. The result is only for this
// package: its own QueryRowContext panics, because only database/sql can make a [*sql.Row].
func Pgx[Row interface{ Scan(...any) error }](tx interface {
	QueryRow(ctx context.Context, query string, arguments ...any) Row
	Commit(ctx context.Context) error // A pool or a connection, which would commit at once, does not compile.
}) Querier {
	return nativeTx(func(ctx context.Context, query string, arguments, columns []any) error {
		err := tx.QueryRow(ctx, query, arguments...).Scan(columns...)
		if err != nil && strings.HasSuffix(err.Error(), "no rows in result set") {
			return sql.ErrNoRows // pgx 4 has an unrelated error for this.
		}
		return err
	})
}

type nativeTx func(ctx context.Context, query string, arguments, columns []any) error

func (nativeTx) QueryRowContext(context.Context, string, ...any) *sql.Row {
	panic("the result of postgres.Pgx is only for the outbox and the inbox; query the transaction itself")
}

func scanRow(ctx context.Context, tx Querier, query string, arguments, columns []any) error {
	if scan, isNative := tx.(nativeTx); isNative {
		return scan(ctx, query, arguments, columns)
	}
	return tx.QueryRowContext(ctx, query, arguments...).Scan(columns...)
}
