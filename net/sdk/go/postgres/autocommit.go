package postgres

import "fmt"

// Strict returns tx, because every push outside a transaction fails.
func Strict(tx Querier) Querier { return tx }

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
	return newError("outbox_no_transaction", "the outbox needs an open transaction, not a *sql.DB or a connection in autocommit mode; "+
		"wrap the push in a transaction, and finish it before that ends")
}
