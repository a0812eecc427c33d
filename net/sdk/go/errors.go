package queen

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"queen/internal/failover"
)

// The causes with which a handler's context ends early. See [context.Cause].
var (
	ErrLeaseLost = errors.New("queen: the lease was lost")
	ErrTimeout   = errors.New("queen: the handler timed out")
	ErrShutdown  = errors.New("queen: the worker is shutting down")
)

// Test for these errors with [errors.Is].
var (
	// ErrOutcomeUnknown means that a write was sent, and may have been applied.
	ErrOutcomeUnknown = errors.New("queen: the outcome of the write is unknown")
	// ErrClosed means that the client has been closed.
	ErrClosed = errors.New("queen: the client is closed")
	// ErrNotFound means that a key, timer, job, queue or run does not exist.
	ErrNotFound = errors.New("queen: not found")
	// ErrConflict means that the condition of a write did not hold, so nothing was written.
	ErrConflict = errors.New("queen: a precondition failed")
	// ErrAlreadyMarked means that the key of [Tx.Once] exists, so the work was done before and nothing
	// was written. No other rollback matches it.
	ErrAlreadyMarked = errors.New("queen: the marker already exists")
	// ErrEarlierUnfinished means that an ack would pass a message that is not acked, or has failed.
	ErrEarlierUnfinished = errors.New("queen: an earlier message of the partition is unfinished")
	// ErrInvalidPayload means that a payload could not be encoded, decoded or validated.
	ErrInvalidPayload = errors.New("queen: invalid payload")
	// ErrStepEnded means that a step was used after its handler had returned.
	ErrStepEnded = errors.New("queen: the step has ended; finish all work before the handler returns")
	// ErrLocked means that other owners hold the lock.
	ErrLocked = errors.New("queen: the lock is held by another owner")
	// ErrLockNotHeld means that a lock was released or has expired.
	ErrLockNotHeld = errors.New("queen: the lock is no longer held")
)

// An Error is an error response, or a write that the broker has rejected.
type Error struct {
	// Status is the HTTP status. It is 200 for a rollback, and for a rejected item of a list. With the
	// code "cluster_version" it is 409, also if the client has not sent the request.
	Status int
	// Code is stable, such as "queue_full". It is empty if a proxy sent the response.
	Code string
	// Reason is the more specific code that some routes add.
	Reason string
	// Message is for people, and may change.
	Message string

	retryAfter time.Duration
}

// Error returns the code, the status and the message.
func (e *Error) Error() string {
	switch {
	case e.Code == "":
		return fmt.Sprintf("queen: unexpected response (HTTP %d): %q", e.Status, e.Message)
	case e.Status == 200:
		return fmt.Sprintf("queen: %s: %s", e.Code, e.Message)
	}
	return fmt.Sprintf("queen: %s (HTTP %d): %s", e.Code, e.Status, e.Message)
}

// Is matches [ErrNotFound], [ErrConflict], [ErrEarlierUnfinished] and [ErrLeaseLost].
func (e *Error) Is(target error) bool {
	if e.Reason == "earlier_unfinished" || e.Reason == "behind_failure" {
		return target == ErrEarlierUnfinished
	}
	return target == ErrNotFound && e.Code == "not_found" || target == ErrConflict && e.Code == "kv_precondition" ||
		target == ErrLeaseLost && e.Code == "rejected_ack"
}

// transient reports whether the same request may succeed later. A 413 is final, even from a proxy.
func (e *Error) transient() bool {
	return failover.ReactTo(failover.Response, e.Status, e.Code).Action != failover.Report
}

// rejection returns err as a final response with one of the statuses, or nil.
func rejection(err error, statuses ...int) *Error {
	if response, ok := as[*Error](err); ok && !response.transient() && slices.Contains(statuses, response.Status) {
		return response
	}
	return nil
}

func as[E error](err error) (target E, ok bool) {
	ok = errors.As(err, &target)
	return target, ok
}

// A PanicError is the failure of a handler that panicked or called [runtime.Goexit].
type PanicError struct {
	Value any
	Stack string
}

// Error returns the panic's value. Dead letters are grouped by this text, so it has no stack.
func (e *PanicError) Error() string { return fmt.Sprintf("panic: %v", e.Value) }

type nonRetryable struct{ error }

func (e nonRetryable) Unwrap() error { return e.error }

// NonRetryable marks a handler's error, so that the message is dead-lettered without retries.
// It returns nil if err is nil.
func NonRetryable(err error) error {
	if err == nil {
		return nil
	}
	return nonRetryable{err}
}

// IsNonRetryable reports whether err wraps a result of [NonRetryable].
func IsNonRetryable(err error) bool {
	_, found := as[nonRetryable](err)
	return found
}

// uncommittable marks a step that can never commit. Unlike nonRetryable, it yields to RetryForever.
type uncommittable struct{ error }

func (e uncommittable) Unwrap() error { return e.error }

type retryAfter struct {
	delay  time.Duration
	reason string
}

func (e retryAfter) Error() string {
	return fmt.Sprintf("retry after %dms: %s", e.delay.Milliseconds(), e.reason)
}

// RetryAfter returns an error with which a handler gets its message again after the delay, without
// spending a retry. The delay is limited to seven days. A positive one below a microsecond, such as
// an untyped 30, makes it an ordinary failure.
func RetryAfter(delay time.Duration, reason string) error {
	if _, err := delayMillis("RetryAfter", max(delay, 0)); err != nil {
		return fmt.Errorf("%s: %w", reason, err)
	}
	return retryAfter{min(max(delay, 0), maxRetryDelay), reason}
}

// AsRetryAfter reports whether err wraps a result of [RetryAfter], and returns its delay.
func AsRetryAfter(err error) (delay time.Duration, found bool) {
	later, found := as[retryAfter](err)
	return later.delay, found
}

// describeError returns the text of err and of the causes that it omits, within the limit of an ack.
func describeError(err error) string {
	const maxCauses, maxBytes = 8, 16 << 10
	text := err.Error()
	for range maxCauses {
		if err = errors.Unwrap(err); err == nil {
			break
		}
		if !strings.Contains(text, err.Error()) {
			text += ": caused by: " + err.Error()
		}
	}
	return truncate(strings.ToValidUTF8(strings.ReplaceAll(text, "\x00", "\ufffd"), "\ufffd"), maxBytes)
}
