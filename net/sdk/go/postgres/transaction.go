package postgres

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"queen"
	"queen/internal/bridge"
	"queen/internal/identity"
	"queen/internal/strictjson"
)

const maxReruns = 5

// An Option configures [Transaction] and [Once].
type Option func(*use) error

// A use is one call of the inbox by a handler.
type use struct {
	name, businessKey string
	undo              bool
	isolation         sql.IsolationLevel
	step              bridge.Step
	claim             identity.Claim
	verdict           identity.Verdict
	// Whether the transaction of Once has applied work, undone it or cleared its owner, in any attempt.
	hasWritten bool
	// Whether the latest run has failed because of the application's function or its SQL.
	hasFunctionFailed bool
}

// Name tells apart the transactions of one handler.
func Name(name string) Option {
	return func(u *use) error {
		if u.name = name; len(name) > 200 {
			return errors.New("the name of an inbox transaction must have at most 200 bytes")
		}
		return nil
	}
}

// Key sets a business key, such as a payment's id. The SQL then applies once for each key and
// consumer group, instead of once for each message.
func Key(key string) Option {
	return func(u *use) error {
		if u.businessKey = key; key == "" || len(key) > 255 {
			return errors.New("the key of an inbox transaction must have 1 to 255 bytes")
		}
		return nil
	}
}

// Undo says that a dead-letter hook reverses the handler's transaction with the same [Name] and [Key],
// which a replay then applies again. If that transaction is not applied, nothing runs and the result is zero.
// If the message is delivered again after the undo, the handler's transaction fails with "inbox_undone",
// and the hook's returns its stored result.
func Undo() Option {
	return func(u *use) error {
		u.undo = true
		return nil
	}
}

// Isolation sets the isolation level of [Transaction]. The default is that of the connection.
func Isolation(level sql.IsolationLevel) Option {
	return func(u *use) error {
		switch u.isolation = level; level {
		case sql.LevelDefault, sql.LevelReadCommitted, sql.LevelRepeatableRead, sql.LevelSerializable:
			return nil
		}
		return fmt.Errorf("the isolation must be read committed, repeatable read or serializable, not %v", level)
	}
}

// Transaction runs apply in an SQL transaction, and stores its result as JSON of up to 64 KiB. If
// the step's message has been applied before, it returns the stored result instead. It repeats
// apply up to five times after a serialization failure or a deadlock.
//
// While apply runs, the handler must not use the step or change its state, because a redelivery
// skips apply. If the database is unavailable or set up wrongly, the error wraps [queen.RetryAfter].
// Only an error of apply or its SQL leaves the handler free to complete the step.
func Transaction[R any](ctx context.Context, inbox *Inbox, step *queen.Step, apply func(tx *sql.Tx) (R, error), options ...Option) (R, error) {
	var result, zero R
	u, err := newUse(inbox, step, options)
	if err != nil {
		return zero, err
	}
	if _, used := u.step.RecordUse(u.claim.Message, ""); used {
		u.step.RecordRepeat(u.claim.Message)
		return zero, u.nameReused()
	}
	// The handler may return while another goroutine is still in this call.
	var failure error
	done := make(chan struct{})
	defer close(done)
	u.step.CheckAtEnd(u.claim.Message, func() error {
		<-done
		return failure
	})
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(u.step.Context(), cancel)()
	for reruns := 0; ; reruns++ {
		isCommitting := false
		u.hasFunctionFailed = false
		err = inbox.run(ctx, u.isolation, func(tx *sql.Tx, xid string) (err error) {
			result, err = applyOnce(ctx, inbox, u, tx, xid, func() (R, error) { return apply(tx) })
			isCommitting = err == nil
			return err
		})
		if isCommitting && hasState(err, anyState) {
			u.hasFunctionFailed = true // as by a deferred constraint
		}
		if reruns == maxReruns || !hasState(err, conflict) {
			break
		}
		select {
		case <-time.After(rand.N(10 * time.Millisecond << reruns)):
		case <-ctx.Done():
		}
	}
	if err != nil {
		err = inbox.retryLater(err)
		failure = u.stepFailure(err)
		u.step.RecordFailure(u.claim.Message, failure)
		return zero, err
	}
	inbox.report(u.claim, u.verdict)
	if inbox.recordSuccess() {
		if err := inbox.run(ctx, sql.LevelReadCommitted, func(tx *sql.Tx, _ string) error { return inbox.prune(ctx, tx) }); err != nil {
			inbox.log.Warn("queen: the inbox could not delete expired rows", "error", err)
		}
	}
	return result, nil
}

// Once is [Transaction] inside a transaction that the application or its ORM has opened. The handler
// must roll that back after an error, and commit it before returning nil; otherwise the step fails.
func Once[R any](ctx context.Context, inbox *Inbox, step *queen.Step, tx Querier, apply func() (R, error), options ...Option) (R, error) {
	var zero R
	u, err := newUse(inbox, step, options)
	if err != nil {
		return zero, err
	}
	if u.isolation != sql.LevelDefault {
		return zero, errors.New("postgres.Once cannot change the isolation of an open transaction")
	}
	xid, err := inbox.table.prepare(ctx, tx)
	if err != nil {
		return zero, u.recordError(inbox.retryLater(err))
	}
	if previous, used := u.step.RecordUse(u.claim.Message, xid); used {
		u.step.RecordUse(u.claim.Message, previous) // A refused call must not count.
		if status, err := inbox.table.status(ctx, tx, previous); err != nil {
			return zero, u.recordError(inbox.retryLater(err))
		} else if status != "aborted" {
			return zero, u.nameReused()
		}
		u.step.RecordUse(u.claim.Message, xid)
	}
	result, err := applyOnce(ctx, inbox, u, tx, xid, apply)
	if u.hasWritten = !u.verdict.IsSkipped(); err == nil && u.verdict.IsSkipped() {
		u.hasWritten, err = inbox.table.hasWritten(ctx, tx)
	}
	if err == nil {
		err = inbox.checkLastPrune(ctx, tx, xid)
	}
	if err == nil && inbox.recordSuccess() {
		inbox.unconfirmedPrune.Store(&xid)
		err = inbox.prune(ctx, tx) // The caller may hold the pool's last connection.
	}
	if err != nil {
		return result, u.recordError(inbox.retryLater(err))
	}
	inbox.report(u.claim, u.verdict)
	u.step.RecordFailure(u.claim.Message, nil)
	// A retry may find the row in the transaction that its last attempt left open.
	u.step.CheckAtEnd(u.claim.Message, func() error { return inbox.checkCommitted(u.step.Context(), xid, u) })
	return result, nil
}

// recordError returns err, and makes the step fail unless the handler may recover from it.
func (u *use) recordError(err error) error {
	failure := u.stepFailure(err)
	u.step.RecordFailure(u.claim.Message, failure)
	u.step.CheckAtEnd(u.claim.Message, func() error { return failure })
	return err
}

// stepFailure returns nil for an error of the application's function or its SQL, after which nothing
// has committed. Any other error must keep the message from completing without its SQL.
func (u *use) stepFailure(err error) error {
	if u.hasFunctionFailed && !hasCode(err, "database_") || hasCode(err, "inbox_rolled_back") || hasCode(err, "inbox_result_too_large") {
		return nil
	}
	return err
}

func newUse(inbox *Inbox, step *queen.Step, options []Option) (*use, error) {
	if step == nil {
		return nil, errors.New("the inbox needs the handler's step")
	}
	u := &use{step: bridge.StepOf(step)}
	for _, option := range options {
		if err := option(u); err != nil {
			return nil, err
		}
	}
	var err error
	u.claim, err = u.step.Claim(u.name, u.businessKey, u.undo)
	u.claim.IsOld = time.Since(u.claim.FirstPush) > inbox.table.keep
	if err := cmp.Or(err, u.step.CheckUsable()); err != nil {
		return nil, err
	}
	return u, u.step.Begin(u.claim.Message)
}

// nameReused rejects a second transaction with the same key, which would be skipped silently.
func (u *use) nameReused() error {
	return newError("inbox_name_reused", "this handler already has an inbox transaction named %q; give each its own Name, and to retry one, let the handler fail", u.name)
}

// applyOnce always decodes the result, so that the first delivery gets the same value as later ones.
func applyOnce[R any](ctx context.Context, inbox *Inbox, u *use, tx Querier, xid string, apply func() (R, error)) (result R, err error) {
	var stored []byte
	stored, u.verdict, err = inbox.table.once(ctx, tx, xid, u.claim, func() (text []byte, err error) {
		err = u.step.Frozen(func() error {
			value, err := apply()
			if err == nil {
				text, err = strictjson.Marshal(&value)
			}
			return err
		})
		u.hasFunctionFailed = err != nil
		return text, err
	})
	if hasCode(err, "inbox_conflict") {
		u.step.RecordConflict(err)
	}
	if hasCode(err, "inbox_undone") {
		// The dead letter does not distinguish this failure from the first.
		inbox.log.Warn("queen: the inbox repeats a failure after its undo; the hook gets the code inbox_undone instead of the "+
			"original error, and its step's writes are lost if it ignores that code", "key", u.claim.Message)
	}
	if errors.Is(err, bridge.ErrHookConflict) {
		inbox.log.Warn("queen: "+err.Error(), "key", u.claim.Message)
	}
	if err == nil && !(u.claim.IsUndo && string(stored) == "null") {
		err = strictjson.Unmarshal(stored, &result)
		u.hasFunctionFailed = err != nil && !u.verdict.IsSkipped() // Skipped SQL has committed.
	}
	return result, err
}
