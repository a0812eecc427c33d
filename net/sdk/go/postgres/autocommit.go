package postgres

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"log/slog"
	"sync/atomic"
)

// Strict wraps the Tx of an [Outbox], so that a push outside a transaction fails instead of causing
// a warning. It costs one more statement.
func Strict(tx Querier) Querier {
	if tx == nil {
		return nil
	}
	return strictTx{tx}
}

type strictTx struct{ Querier }

const (
	// A random token for each unfinished push. The rollback of a savepoint removes those added in it.
	pushTokens   = `coalesce(current_setting('queen.push_tokens', true), '')`
	selectTicket = `SELECT pg_current_xact_id()::text || ' ' || right(set_config('queen.push_tokens',
		` + pushTokens + ` || left(gen_random_uuid()::text, 18), true), 18)`
)

// withTicket wraps an insert, which must itself check the ticket, because another goroutine can roll
// back between any two statements. It also removes the token, so that the setting stays short.
func withTicket(insert string, parameter int) string {
	return fmt.Sprintf(`CASE WHEN pg_current_xact_id_if_assigned()::text = split_part($%[1]d::text, ' ', 1)
		AND length(%[2]s) > length(set_config('queen.push_tokens',
			replace(%[2]s, split_part($%[1]d::text, ' ', 2), ''), true)) THEN %[3]s END`, parameter, pushTokens, insert)
}

func noTransaction() error {
	return newError("outbox_no_transaction", "a strict outbox needs an open transaction, not a *sql.DB or a connection in autocommit mode; "+
		"finish the push before the transaction ends")
}

var hasWarnedOfAutocommit atomic.Bool

// warnIfCommitted follows an insert. Autocommit stays accepted, because a program may have no other writes.
func (s schema) warnIfCommitted(ctx context.Context, tx Querier) (err error) {
	if hasWarnedOfAutocommit.Load() {
		return nil
	}
	committed := false
	switch tx.(type) {
	case driver.Tx, nativeTx: // Also wrappers that embed a *sql.Tx.
	case interface{ Stats() sql.DBStats }:
		committed = true
	default:
		err = s.scan(ctx, tx, "SELECT pg_current_xact_id_if_assigned() IS NULL", nil, &committed)
	}
	if committed && !hasWarnedOfAutocommit.Swap(true) {
		slog.Warn("queen: Outbox.Tx is a pool or a connection in autocommit mode, so each message commits on its own; pass the transaction, and use postgres.Strict to reject anything else")
	}
	return err
}
