package queen

import (
	"context"
	"errors"
	"time"
)

var (
	errRepeatInconclusive = errors.New("an attempt may have applied or may still apply, and its repeat does not rule that out")
	errTooOldToRepeat     = errors.New("an attempt may have applied or may still apply, and it is too old to be repeated")
)

// attempts numbers the requests under one idempotency key, pop name or call id, so that the broker
// can discard those that the client has abandoned. A number above 1 costs it a log entry.
type attempts struct {
	callID       string // for a write that has no key
	abandoned    int
	inDoubtSince time.Time
	// settled means that the latest response also accounts for the abandoned attempts.
	settled bool
}

func (a *attempts) inDoubt() bool { return a.abandoned > 0 }

// doubtAge also reads the wall clock, because the monotonic one stands still in a suspended machine.
func (a *attempts) doubtAge() time.Duration {
	return max(time.Since(a.inDoubtSince), time.Since(a.inDoubtSince.Round(0)))
}

// abandon records an attempt that may have taken effect, or may still do so.
func (a *attempts) abandon(sentAt time.Time) {
	if !a.inDoubt() {
		a.inDoubtSince = sentAt
	}
	a.abandoned++
	a.settled = false
}

// A resumingSender continues the attempts of earlier requests with the same key or call id.
type resumingSender struct {
	sender
	earlier *attempts
}

func (s resumingSender) send(ctx context.Context, r *request) error {
	r.attempts = *s.earlier
	defer func() { *s.earlier = r.attempts }()
	return s.sender.send(ctx, r)
}
