package postgres

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"queen"
	"queen/internal/bridge"
	"queen/internal/identity"
	"queen/internal/strictjson"
)

const maxResultBytes = 64 << 10

// An inboxTable has the statements of the inbox, which need an open transaction. A new message uses
// only ON CONFLICT, which takes no predicate locks, so serializable handlers do not conflict here.
type inboxTable struct {
	schema
	keep, idleTimeout time.Duration
	// Whether the table inbox_lost exists, which an operator creates after a restore.
	hasLostTable *atomic.Bool
}

func millis(duration time.Duration) string { return strconv.FormatInt(duration.Milliseconds(), 10) }

// prepare verifies the schema, configures the transaction and returns its id.
func (t inboxTable) prepare(ctx context.Context, tx Querier) (string, error) {
	// remote_apply is stronger than on. A standby cannot assign an id, and fails in once.
	const expressions = `CASE WHEN NOT pg_is_in_recovery() THEN pg_current_xact_id()::text END,
		to_regclass($2::text) IS NOT NULL,
		set_config('idle_in_transaction_session_timeout', $1::text, true),
		CASE WHEN current_setting('synchronous_commit') <> 'remote_apply' THEN set_config('synchronous_commit', 'on', true) END`
	var xid sql.NullString
	var hasLostTable bool
	err := t.scanVerified(ctx, tx, expressions, []any{millis(t.idleTimeout), t.identifier + ".inbox_lost"},
		&xid, &hasLostTable, new(any), new(any))
	if err == nil {
		t.hasLostTable.Store(hasLostTable)
	}
	return xid.String, err
}

// insert inserts the keys in $1, unless the transaction in $2 has ended.
func (t inboxTable) insert(result, onConflict string) string {
	return `INSERT INTO ` + t.identifier + `.inbox (key, result)
		SELECT value, ` + result + ` FROM json_array_elements_text($1::text::json) WITH ORDINALITY
		WHERE pg_current_xact_id()::text = $2::text ON CONFLICT (key) DO ` + onConflict
}

// conflictError explains a conflict. isListed says that the only cause is a row of inbox_lost.
func conflictError(claim identity.Claim, isListed bool) error {
	switch {
	case claim.ConsentKey == "":
		return queen.NonRetryable(&Error{"inbox_conflict", bridge.ErrInboxConflict})
	case isListed:
		// A final error would make the message a dead letter without the hook's effects.
		return &Error{"inbox_conflict", queen.RetryAfter(10*time.Second, fmt.Sprintf(
			"inbox conflict: this hook may repeat work that inbox_lost lists for %q; "+
				"delete those rows to apply its SQL, or insert the inbox key %q to skip it", claim.Destination, claim.Message))}
	}
	return queen.NonRetryable(newError("inbox_conflict", "%w; to apply them, insert the inbox key %q and replay this dead letter",
		bridge.ErrHookConflict, claim.ConsentKey))
}

func without(keys []string, omit func(string) bool) []string {
	return slices.DeleteFunc(slices.Clone(keys), omit)
}

func present(keys ...string) []string {
	return slices.Compact(without(keys, func(key string) bool { return key == "" }))
}

// overrideMark lists an override for inbox_lost, because the other marks describe the first output.
func overrideMark(claim identity.Claim) string {
	if claim.Work == "" {
		return ""
	}
	return "override#" + claim.Work
}

// once returns the stored JSON if the work has been applied, or else that of apply.
func (t inboxTable) once(ctx context.Context, tx Querier, xid string, claim identity.Claim,
	apply func() ([]byte, error)) (result []byte, verdict identity.Verdict, err error) {
	results, marks := present(claim.Message, claim.Work, claim.Place), present(claim.PlaceMark, claim.StepMark, claim.OwnerKey)
	var shared []string
	for _, set := range claim.Sets {
		shared = append(shared, set.Step, set.Set)
	}
	shared = append(shared, present(claim.EpochKey)...)
	stored, err := t.claim(ctx, tx, xid, slices.Concat(results, marks), shared)
	if err != nil {
		return nil, verdict, err
	}
	isStored := func(key string) bool { return stored[key] != "" }
	added := without(slices.Concat(results, marks, shared), isStored)
	overrider := "[" + claim.Owner + "]"
	hasOverridden := stored[claim.OwnerKey] == overrider
	isOwner := hasOverridden || stored[claim.OwnerKey] == claim.Owner
	// A handler may still skip work that a replay or another message has applied since the undo.
	if verdict = claim.Judge(isStored); claim.IsUndo || !verdict.IsSkipped() {
		switch undo, err := t.upsertUndo(ctx, tx, xid, claim.UndoKey, "null"); {
		case err != nil:
			return nil, verdict, err
		case undo != nil && claim.IsUndo:
			return undo.result, identity.Redelivery, t.release(ctx, tx, added)
		case undo != nil && undo.isEmpty:
			// Only a handler that started after the undo can still be running under the lease.
			if err := claim.ConfirmLease(); err != nil {
				return nil, verdict, cmp.Or(t.release(ctx, tx, added), err)
			}
			if err := t.release(ctx, tx, []string{claim.UndoKey}); err != nil {
				return nil, verdict, err
			}
		case undo != nil:
			// With the same text, the dead letter names the cause and has its signature.
			return nil, verdict, cmp.Or(t.release(ctx, tx, added), queen.NonRetryable(newError("inbox_undone", "%s", undo.failure)))
		}
	}
	if claim.IsUndo {
		// The rows are locked, so if the lease still holds, every later delivery sees this undo.
		if err := claim.ConfirmLease(); err != nil {
			return nil, verdict, cmp.Or(t.release(ctx, tx, added), err)
		}
		undone := present(claim.UndoneKeys(isStored, hasOverridden)...)
		if len(undone) == 0 {
			return []byte("null"), identity.Unapplied, t.undoNothing(ctx, tx, xid, claim, added)
		}
		if !isOwner {
			return []byte("null"), identity.Shared, t.undoNothing(ctx, tx, xid, claim, added)
		}
		if !isStored(claim.EpochKey) {
			return []byte("null"), identity.Rewound, t.undoNothing(ctx, tx, xid, claim, added)
		}
		undone = append(undone, present(claim.OwnerKey, overrideMark(claim))...)
		if result, err = apply(); err == nil {
			err = t.store(ctx, tx, xid, []string{claim.Message}, nil, result, "", true) // Fails if the transaction has ended.
		}
		if err == nil {
			err = t.release(ctx, tx, append(undone, added...))
		}
		if err == nil {
			_, err = t.upsertUndo(ctx, tx, xid, claim.UndoKey, undoRecord{failure: []byte(claim.Failure), result: result}.encode())
		}
		return result, identity.Undone, err
	}
	if verdict == identity.Conflict && claim.ConsentKey != "" {
		var hasConsent bool
		query := `SELECT EXISTS (SELECT FROM ` + t.identifier + `.inbox WHERE key = $1::text)`
		if err := t.scan(ctx, tx, query, []any{claim.ConsentKey}, &hasConsent); err != nil {
			return nil, verdict, err
		} else if hasConsent {
			verdict = identity.Override
		}
	}
	wasNew := verdict == identity.New
	if verdict, err = t.compareWithLost(ctx, tx, claim, verdict); err != nil {
		return nil, verdict, err
	}
	switch verdict {
	case identity.New:
		err = t.prolong(ctx, tx, xid, claim.Sets, isStored)
	case identity.Conflict:
		return nil, verdict, cmp.Or(t.release(ctx, tx, added), conflictError(claim, wasNew))
	default:
		// The other keys describe the first output that was applied, so a repeat leaves none behind.
		results, marks = present(claim.Message, claim.Work), nil
		err = t.release(ctx, tx, without(added, func(key string) bool { return slices.Contains(results, key) }))
		result = []byte(cmp.Or(stored[claim.Message], stored[claim.Work], stored[claim.Place]))
	}
	// An undo needs this key for as long as the message is retried.
	if err == nil && isStored(claim.EpochKey) {
		_, err = t.change(ctx, tx, t.insert("'null'", prolongRow), []string{claim.EpochKey}, xid)
	}
	if verdict == identity.Override && claim.Destination != "" {
		marks = present(overrideMark(claim))
	}
	if err == nil && verdict.Applies() {
		result, err = apply()
	}
	if results = without(results, isStored); err == nil && len(results) > 0 {
		err = t.store(ctx, tx, xid, results, without(marks, isStored), result, claim.Destination, verdict.Applies())
	}
	if err == nil && verdict == identity.Override && claim.EpochKey != "" {
		err = t.store(ctx, tx, xid, []string{claim.EpochKey}, nil, []byte("null"), "", true)
	}
	if err == nil && claim.OwnerKey != "" && (verdict.Applies() || !isOwner && stored[claim.OwnerKey] != "null") {
		owner := claim.Owner
		if verdict == identity.Override {
			owner = overrider
		} else if verdict.IsSkipped() {
			owner = "null" // Once a second message relies on the work, none may undo it.
		}
		err = t.store(ctx, tx, xid, []string{claim.OwnerKey}, nil, []byte(owner), "", verdict.Applies() || isStored(claim.OwnerKey))
	}
	return result, verdict, err
}

// undoNothing records an undo that had nothing to reverse. The record stops a slow handler, so it must commit like any other.
func (t inboxTable) undoNothing(ctx context.Context, tx Querier, xid string, claim identity.Claim, added []string) error {
	err := t.release(ctx, tx, added)
	if err == nil {
		err = t.store(ctx, tx, xid, []string{claim.UndoKey}, nil, []byte(emptyUndo), "", true)
	}
	return err
}

// compareWithLost rejects new work while lost work has not been repeated, because it may be the same under another key.
func (t inboxTable) compareWithLost(ctx context.Context, tx Querier, claim identity.Claim, verdict identity.Verdict) (identity.Verdict, error) {
	if claim.Destination == "" {
		return verdict, nil
	}
	lost := t.identifier + ".inbox_lost"
	if verdict.IsSkipped() {
		renew := `UPDATE ` + t.identifier + `.inbox SET created_at = now() WHERE key = $1::text::json ->> 0`
		overrides, err := t.change(ctx, tx, renew, present(overrideMark(claim)))
		if err != nil || !t.hasLostTable.Load() {
			return verdict, err
		}
		repeated := []any{claim.PlaceMark, claim.StepMark}
		if len(overrides) > 0 {
			repeated = []any{overrideMark(claim), ""}
		}
		query := `WITH deleted AS (DELETE FROM ` + lost + ` WHERE key IN ($1::text, $2::text, $3::text)) SELECT 1`
		return verdict, t.scan(ctx, tx, query, append(repeated, claim.Message), new(any))
	}
	if !t.hasLostTable.Load() || verdict != identity.New || claim.HasConsent {
		return verdict, nil
	}
	var found bool
	err := t.scan(ctx, tx, `SELECT EXISTS (SELECT FROM `+lost+` WHERE destination = $1::text)`, []any{claim.Destination}, &found)
	if found {
		verdict = identity.Conflict
	}
	return verdict, err
}

// claim inserts the missing keys, and returns the results of the others. It waits for any transaction
// that holds a key. The update keeps a stored key while its message is retried, and makes the commit wait
// for a synchronous standby, which may not have the key yet. It would lock the shared keys, which
// concurrent messages need.
func (t inboxTable) claim(ctx context.Context, tx Querier, xid string, keys, shared []string) (map[string]string, error) {
	rows, err := t.change(ctx, tx, t.insert("NULL", "UPDATE SET created_at = now()"), keys, xid)
	if err == nil && len(rows) == 0 {
		err = newError("inbox_no_transaction", "the inbox needs an open transaction, not a *sql.DB or a connection in autocommit mode")
	}
	if err != nil {
		return nil, err
	}
	stored := map[string]string{}
	for _, row := range rows {
		if stored[row.Key] = row.Result; !row.Added && row.Result == "" {
			return nil, endedEarly(row.Key)
		}
	}
	for _, key := range shared {
		stored[key] = "null"
	}
	rows, err = t.change(ctx, tx, t.insert("'null'", "NOTHING"), shared, xid)
	for _, row := range rows {
		delete(stored, row.Key)
	}
	return stored, err
}

type changedRow struct {
	Key, Result string
	Added       bool
}

// change runs a statement for a list of keys, unless that is empty.
func (t inboxTable) change(ctx context.Context, tx Querier, statement string, keys []string, arguments ...any) (rows []changedRow, err error) {
	if len(keys) == 0 {
		return nil, nil
	}
	list, err := strictjson.Marshal(keys)
	if err != nil {
		return nil, err
	}
	query := `WITH changed AS (` + statement + ` RETURNING key, result::text, xmax = 0 AS added)
		SELECT coalesce(json_agg(changed)::text, '[]') FROM changed`
	var text string
	if err = t.scan(ctx, tx, query, append([]any{string(list)}, arguments...), &text); hasState(err, timedOut) {
		return nil, unavailable(err)
	} else if err == nil {
		err = json.Unmarshal([]byte(text), &rows)
	}
	return rows, err
}

// prolong makes the key of each new set expire after that of its step, or else a late member would be a conflict.
func (t inboxTable) prolong(ctx context.Context, tx Querier, xid string, sets []identity.SetMarks, isStored func(string) bool) error {
	var opened []string
	for _, set := range sets {
		if !isStored(set.Step) {
			opened = append(opened, set.Set)
		}
	}
	_, err := t.change(ctx, tx, t.insert("'null'", prolongRow), opened, xid)
	return err
}

// prolongRow makes a shared key outlast the other keys of its transaction.
const prolongRow = "UPDATE SET created_at = now() + interval '1 hour'"

func (t inboxTable) release(ctx context.Context, tx Querier, keys []string) error {
	_, err := t.change(ctx, tx, `DELETE FROM `+t.identifier+`.inbox WHERE key = ANY (ARRAY(SELECT json_array_elements_text($1::text::json)))`, keys)
	return err
}

// store writes results and marks. mustCommit records, in the same statement, that a rollback would lose something.
func (t inboxTable) store(ctx context.Context, tx Querier, xid string, keys, marks []string, result []byte, destination string, mustCommit bool) error {
	if len(result) > maxResultBytes {
		return newError("inbox_result_too_large", "the result has %d bytes, over the inbox's limit of %d; return less", len(result), maxResultBytes)
	}
	list, err := strictjson.Marshal(slices.Concat(keys, marks))
	if err != nil {
		return err
	}
	mark, err := strictjson.Marshal("queen-output " + destination)
	if err != nil {
		return err
	}
	if destination == "" {
		mark = []byte("null") // The work of a business key is never listed in inbox_lost.
	}
	returned := "key"
	if mustCommit {
		returned = "set_config('queen.stored', 'on', true)"
	}
	query := t.insert("CASE WHEN ordinality <= $4::text::int THEN $3::text ELSE $5::text END::json",
		"UPDATE SET result = excluded.result RETURNING "+returned)
	switch err := t.scan(ctx, tx, query, []any{string(list), xid, string(result), strconv.Itoa(len(keys)), string(mark)}, new(any)); {
	case hasState(err, aborted):
		return newError("inbox_rolled_back", "the transaction rolled back, because its function ignored an SQL error; return it or use a savepoint")
	case errors.Is(err, sql.ErrNoRows), errors.Is(err, sql.ErrTxDone):
		return endedEarly(keys[0])
	default:
		return err
	}
}

func endedEarly(key string) error {
	return newError("inbox_ended_early", "the function for inbox key %q ended the transaction itself, so its SQL may be partly applied; "+
		"remove its Commit or Rollback, repair the data and delete the key", key)
}

// status returns "committed", "aborted" or "in progress" for another transaction, and "" for an empty id.
func (t inboxTable) status(ctx context.Context, tx Querier, xid string) (status string, err error) {
	err = t.scan(ctx, tx, `SELECT coalesce(pg_xact_status(nullif($1::text, '')::xid8), '')`, []any{xid}, &status)
	return status, err
}

// An undoRecord is what an undo row holds: the text of the dead letter's error, and the result of the undo.
type undoRecord struct {
	failure []byte
	result  json.RawMessage
	isEmpty bool
}

// emptyUndo is the row of an undo that reversed nothing.
const emptyUndo = "[]"

// encode puts the text in Base64, because the database's encoding may lack some of its characters.
func (u undoRecord) encode() string {
	return fmt.Sprintf(`["%s",%s]`, base64.StdEncoding.EncodeToString(u.failure), u.result)
}

// upsertUndo stores value in the undo row unless that records an undo, and returns the recorded one or nil.
// A mere lookup inserts the row too, because a SELECT would take a predicate lock.
func (t inboxTable) upsertUndo(ctx context.Context, tx Querier, xid, key, value string) (*undoRecord, error) {
	upsert := t.insert("$3::text::json", "UPDATE SET created_at = now(), result = coalesce(nullif(inbox.result::text, 'null'), $3::text)::json")
	rows, err := t.change(ctx, tx, upsert, present(key), xid, value)
	switch {
	case err != nil || key == "":
		return nil, err
	case len(rows) == 0:
		return nil, endedEarly(key)
	case rows[0].Result == "null":
		return nil, nil
	case rows[0].Result == emptyUndo:
		return &undoRecord{result: []byte("null"), isEmpty: true}, nil
	}
	var fields [2]json.RawMessage
	if err := json.Unmarshal([]byte(rows[0].Result), &fields); err != nil {
		return nil, err
	}
	undo := &undoRecord{result: fields[1]}
	return undo, json.Unmarshal(fields[0], &undo.failure)
}

// hasWritten reports whether this transaction, which an earlier attempt may have left open, has applied
// work, undone it or cleared its owner.
func (t inboxTable) hasWritten(ctx context.Context, tx Querier) (written bool, err error) {
	err = t.scan(ctx, tx, `SELECT current_setting('queen.stored', true) IS NOT DISTINCT FROM 'on'`, nil, &written)
	return written, err
}

// hasCommitted reports whether what transaction xid wrote for the claim is visible outside it. A pool
// may lend the connection on which that transaction is still open. The row of a business key may be
// another message's, which must no longer be able to undo the work.
func (t inboxTable) hasCommitted(ctx context.Context, db Querier, xid string, claim identity.Claim, verdict identity.Verdict) (committed bool, err error) {
	query := `SELECT pg_current_xact_id_if_assigned()::text IS DISTINCT FROM $1::text
		AND ($2::text::boolean OR pg_xact_status($1::text::xid8) IS DISTINCT FROM 'aborted')
		AND EXISTS (SELECT FROM ` + t.identifier + `.inbox WHERE key = $3::text
			AND (NOT $4::text::boolean OR json_typeof(result) = 'array'))
		AND ($4::text::boolean OR NOT EXISTS (SELECT FROM ` + t.identifier + `.inbox WHERE key = $5::text
			AND json_typeof(result) = 'string' AND result::text <> $6::text))`
	key := claim.Message
	if claim.IsUndo {
		key = claim.UndoKey
	}
	arguments := []any{xid, strconv.FormatBool(verdict.IsSkipped()), key, strconv.FormatBool(claim.IsUndo), claim.OwnerKey, claim.Owner}
	err = t.scan(ctx, db, query, arguments, &committed)
	return committed, err
}

// It matches <group>=<key>/<name> with escaped parts, but not <group>:<id>/<name> whose group has "=".
const businessKeyPattern = `^[^:#=/]*=[^:#=/]+(:dead-letter)?/(?!.*:[^/]{19,}/)`

// prune deletes up to limit rows that are older than every recorded keep, and reports whether they
// include business keys. It records its own keep under a random key, so that no transaction waits for it.
// A record is valid while it is dated over two hours ahead, so its lookup reads no prolonged rows.
func (t inboxTable) prune(ctx context.Context, tx Querier, limit int) (deleted int, hasBusinessKeys bool, err error) {
	query := `WITH own AS (SELECT ceil($1::text::float8) AS ms),
		keeps AS (
			SELECT split_part(key, '#', 2)::float8 AS ms, created_at FROM ` + t.identifier + `.inbox
			WHERE created_at > now() + interval '2 hours' AND key ~ '^keep#[0-9]+#[^/]*$'),
		recorded AS (
			INSERT INTO ` + t.identifier + `.inbox (key, result, created_at)
			SELECT concat('keep#', ms::bigint, '#', gen_random_uuid()), 'null',
				now() + ms * interval '1 ms' + interval '1 day'
			FROM own WHERE NOT EXISTS (SELECT FROM keeps WHERE keeps.ms >= own.ms
				AND created_at > now() + own.ms * interval '1 ms' + interval '3 hours')),
		deleted AS (
			DELETE FROM ` + t.identifier + `.inbox WHERE key = ANY (ARRAY(
				SELECT key FROM ` + t.identifier + `.inbox WHERE created_at < now() - interval '1 ms'
					* (SELECT greatest(ms, (SELECT max(ms) FROM keeps)) FROM own)
				ORDER BY created_at LIMIT $2::text::int FOR UPDATE SKIP LOCKED)) RETURNING key)
		SELECT count(*), coalesce(bool_or(key ~ '` + businessKeyPattern + `'), false) FROM deleted`
	err = t.scan(ctx, tx, query, []any{millis(t.keep), strconv.Itoa(limit)}, &deleted, &hasBusinessKeys)
	return deleted, hasBusinessKeys, err
}
