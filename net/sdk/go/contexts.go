package queen

import (
	"context"
	"errors"
	"fmt"
	"time"
)

type inHandlerKey struct{}
type stepKey struct{}

// Outside allows writes through the client with a handler's context. Such writes are not part of
// the step, so they repeat when the handler runs again.
func Outside(ctx context.Context) context.Context {
	return context.WithValue(ctx, inHandlerKey{}, false)
}

func checkOutsideHandler(ctx context.Context) error {
	if ctx.Value(inHandlerKey{}) == true {
		return errors.New("queen: this write is outside the handler's step, so it would repeat with the handler; " +
			"stage it on the step, or pass queen.Outside(ctx)")
	}
	return nil
}

// contextError matches both the error and the cause of a context. It is nil for a live context.
func contextError(ctx context.Context) error {
	err := ctx.Err()
	if err == nil {
		return nil
	}
	if cause := context.Cause(ctx); !errors.Is(err, cause) {
		return fmt.Errorf("%w: %w", err, cause)
	}
	return err
}

// withEndOf returns a child of ctx that also ends with other.
func withEndOf(ctx, other context.Context) (context.Context, context.CancelFunc) {
	child, cancel := context.WithCancelCause(ctx)
	if other.Err() != nil {
		cancel(context.Cause(other))
	}
	stop := context.AfterFunc(other, func() { cancel(context.Cause(other)) })
	return child, func() {
		stop()
		cancel(nil)
	}
}

// withGrace returns a context that outlasts ctx by the grace period.
func withGrace(ctx context.Context, grace time.Duration) (context.Context, context.CancelFunc) {
	child, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		sleep(child, grace)
		cancel()
	})
	return child, func() {
		stop()
		cancel()
	}
}

// A semaphore has as many permits as its capacity. Unlike with a mutex, a wait can be cancelled.
type semaphore chan struct{}

// acquire takes a free permit even if the context has ended.
func (s semaphore) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	default:
	}
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return contextError(ctx)
	}
}

func (s semaphore) release() { <-s }
