package postgres

import (
	"context"
	"database/sql"
	"errors"
	"strconv"
	"time"

	"queen/internal/strictjson"
)

const maxResultBytes = 64 << 10

// An inboxTable has the statements of the inbox, which need an open transaction. Keys are accessed
// only through ON CONFLICT, which takes no predicate locks, so serializable handlers do not conflict here.
type inboxTable struct {
	schema
	keep, idleTimeout time.Duration
}

func millis(duration time.Duration) string { return strconv.FormatInt(duration.Milliseconds(), 10) }

// prepare verifies the schema, configures the transaction and returns its id.
func (t inboxTable) prepare(ctx context.Context, tx Querier) (string, error) {
	// remote_apply is stronger than on. A standby cannot assign an id, and fails in once.
	const expressions = `CASE WHEN NOT pg_is_in_recovery() THEN pg_current_xact_id()::text END,
		set_config('idle_in_transaction_session_timeout', $1::text, true),
		CASE WHEN current_setting('synchronous_commit') <> 'remote_apply' THEN set_config('synchronous_commit', 'on', true) END`
	var xid sql.NullString
	err := t.scanVerified(ctx, tx, expressions, []any{millis(t.idleTimeout)}, &xid, new(any), new(any))
	return xid.String, err
}

// upsert inserts the keys in $1, unless the transaction in $2 has ended.
func (t inboxTable) upsert(result, change string) string {
	return `INSERT INTO ` + t.identifier + `.inbox (key, result)
		SELECT value, ` + result + ` FROM json_array_elements_text($1::text::json)
		WHERE pg_current_xact_id()::text = $2::text ON CONFLICT (key) DO UPDATE SET ` + change
}

// once returns the JSON of the first stored key, or else that of apply. All keys have it afterwards.
func (t inboxTable) once(ctx context.Context, tx Querier, xid string, keys []string, apply func() ([]byte, error)) ([]byte, error) {
	list, err := strictjson.Marshal(keys)
	if err != nil {
		return nil, err
	}
	// This waits for any transaction that holds a key. The update keeps a stored key while its message
	// is retried, and makes the commit wait for a synchronous standby, which may not have the key yet.
	claim := `WITH claimed AS (` + t.upsert("NULL", "created_at = now()") + ` RETURNING key, result, xmax = 0 AS added)
		SELECT bool_or(added), min(key) FILTER (WHERE result IS NULL AND NOT added),
			(array_agg(result::text) FILTER (WHERE NOT added))[1] FROM claimed`
	var added sql.NullBool
	var unfinished sql.NullString
	var result []byte
	switch err := t.scan(ctx, tx, claim, []any{string(list), xid}, &added, &unfinished, &result); {
	case hasState(err, timedOut):
		return nil, unavailable(err)
	case err != nil:
		return nil, err
	case !added.Valid:
		return nil, newError("inbox_no_transaction", "the inbox needs an open transaction, not a *sql.DB or a connection in autocommit mode")
	case unfinished.Valid:
		return nil, endedEarly(unfinished.String)
	case !added.Bool:
		return result, nil
	case result == nil:
		if result, err = apply(); err != nil {
			return nil, err
		}
	}
	if len(result) > maxResultBytes {
		return nil, newError("inbox_result_too_large", "the result has %d bytes, over the inbox's limit of %d; return less", len(result), maxResultBytes)
	}
	store := t.upsert("$3::text::json", "result = excluded.result") + " RETURNING key"
	switch err := t.scan(ctx, tx, store, []any{string(list), xid, string(result)}, new(any)); {
	case hasState(err, aborted):
		return nil, newError("inbox_rolled_back", "the transaction rolled back, because its function ignored an SQL error; return it or use a savepoint")
	case errors.Is(err, sql.ErrNoRows), errors.Is(err, sql.ErrTxDone):
		return nil, endedEarly(keys[0])
	default:
		return result, err
	}
}

func endedEarly(key string) error {
	return newError("inbox_ended_early", "the function for inbox key %q ended the transaction itself, so its SQL may be partly applied; "+
		"remove its Commit or Rollback, repair the data and delete the key", key)
}

func (t inboxTable) hasRolledBack(ctx context.Context, tx Querier, xid string) (rolledBack bool, err error) {
	const query = `SELECT coalesce(pg_xact_status(nullif($1::text, '')::xid8) = 'aborted', false)`
	err = t.scan(ctx, tx, query, []any{xid}, &rolledBack)
	return rolledBack, err
}

// prune deletes up to limit expired rows.
func (t inboxTable) prune(ctx context.Context, tx Querier, limit int) (deleted int, err error) {
	query := `WITH deleted AS (DELETE FROM ` + t.identifier + `.inbox WHERE key = ANY (ARRAY(
			SELECT key FROM ` + t.identifier + `.inbox WHERE created_at < now() - $1::text::float8 * interval '1 ms'
			ORDER BY created_at LIMIT $2::text::int FOR UPDATE SKIP LOCKED)) RETURNING 1)
		SELECT count(*) FROM deleted`
	err = t.scan(ctx, tx, query, []any{millis(t.keep), strconv.Itoa(limit)}, &deleted)
	return deleted, err
}
