// Package bridge gives package postgres what it needs of package queen's unexported parts. Package
// queen sets the functions. Their arguments are interfaces, because this package cannot import it.
package bridge

import (
	"context"
	"errors"

	"queen/internal/identity"
)

// ErrStagedInInbox rejects an effect that a redelivery would not reproduce.
var ErrStagedInInbox = errors.New("queen: the function of an inbox transaction is skipped on a redelivery, " +
	"so it must not use the step or change the state; return a result and stage from that")

// ErrInboxConflict is the cause of a conflict. Dead letters are grouped by its text, so that names no key.
var ErrInboxConflict = errors.New("inbox conflict: an earlier step ran again, " +
	"and the inbox cannot tell whether this message is new work; " +
	"replay this dead letter to apply it, or delete it if the database already has its effect; " +
	"before you delete a round of a loop, check that another round is pending, or else the loop ends")

// ErrHookConflict is the cause of a conflict in a dead-letter hook. It lacks the text that makes the broker mark
// a replay as consent, which would also override the handler's conflicts. It fills the 120 bytes by which dead
// letters are grouped, so a key may follow.
var ErrHookConflict = errors.New("inbox conflict in the dead-letter hook: its SQL and its step's writes were omitted, " +
	"because the inbox cannot tell whether they are new work")

var (
	// StepOf takes a *queen.Step.
	StepOf func(step any) Step
	// NewRecorder takes a queen.Tracer, which may be nil, and returns a queen.Stager that fills the envelope.
	NewRecorder func(ctx context.Context, tracer any, envelope *Envelope) any
)

// Step is a handler's step, as the inbox sees it.
type Step interface {
	Context() context.Context
	// CheckUsable fails after the handler has returned, and inside Frozen.
	CheckUsable() error
	// Claim returns the inbox keys of a transaction. The business key may be empty.
	Claim(name, businessKey string, undo bool) (identity.Claim, error)
	// CheckAtEnd replaces the check of a key, which can fail the step after its handler has returned nil.
	CheckAtEnd(key string, check func() error)
	// Begin returns a recorded failure if the key is new, because a fallback's SQL would apply in addition
	// to that of the redelivery. A rerun of the application's transaction may repeat its keys.
	Begin(key string) error
	// RecordFailure replaces the error with which a key fails the step, which may be nil. It needs Begin.
	RecordFailure(key string, failure error)
	// RecordRepeat makes the key's recorded failure, if any, replace the handler's error.
	RecordRepeat(key string)
	// RecordConflict makes a conflict the step's error, even if the handler returns another.
	RecordConflict(conflict error)
	// RecordUse notes that a transaction uses a key, and returns the id of the previous one.
	RecordUse(key, xid string) (previous string, used bool)
	// Frozen runs code that must leave the step and its state as they are.
	Frozen(code func() error) error
}

// An Envelope is a message with the options of its queue.
type Envelope struct {
	Queue, Partition, TransactionID, Payload string
	Settings                                 map[string]any
	Headers                                  map[string]string
	DelayMs                                  *int64
}
