package queen

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"queen/internal/strictjson"
)

// A WorkerOption configures a worker. [Worker.Run] reports an invalid one.
type WorkerOption func(*workerConfig) error

// stepFunc is a handler without its type parameters.
type stepFunc func(ctx context.Context, step *Step) error

type workerConfig struct {
	queue              definition
	subscription       PopOptions
	handler            stepFunc
	state              any // a *stateBinding[S]
	stateNamespace     string
	onceField          string
	concurrency, batch int
	leaseSeconds       int64
	timeout, grace     time.Duration
	backoff            *backoff
	retryForever       bool
	onDeadLetter       func(ctx context.Context, cause error, step *Step) error
	onEvent            func(Event)
}

// Concurrency sets how many partitions, or jobs, are in progress at once. The default is 8.
func Concurrency(partitions int) WorkerOption {
	return func(c *workerConfig) error {
		c.concurrency = partitions
		return checkPositive("Concurrency", partitions)
	}
}

// Batch limits the messages of a pop. By default it takes 50 for each partition and 1,000 in all.
func Batch(messages int) WorkerOption {
	return func(c *workerConfig) error { c.batch = messages; return checkPositive("Batch", messages) }
}

// Lease sets how long messages stay with a worker that has died. The default is 30 seconds. A live
// worker renews it at a third of its length.
func Lease(lease time.Duration) WorkerOption {
	return func(c *workerConfig) (err error) {
		c.leaseSeconds, err = toUnits("Lease", lease, time.Second)
		return err
	}
}

// Timeout limits each call of the handler. The default is five minutes.
func Timeout(timeout time.Duration) WorkerOption {
	return func(c *workerConfig) error {
		c.timeout = timeout
		_, err := toUnits("Timeout", timeout, time.Millisecond)
		return err
	}
}

// Grace sets how long a stopping worker waits for running handlers. The default is 25 seconds.
func Grace(grace time.Duration) WorkerOption {
	return func(c *workerConfig) error {
		c.grace = grace
		_, err := toUnitsOrZero("Grace", grace, time.Millisecond)
		return err
	}
}

// Backoff sets the delay after a failure, which doubles up to the limit. It replaces the queue's backoff.
func Backoff(initial, limit time.Duration) WorkerOption {
	return func(c *workerConfig) error {
		c.backoff = &backoff{initial, limit, 2}
		_, err := toUnitsOrZero("Backoff", initial, time.Millisecond)
		if limit < initial || limit > maxRetryDelay {
			return cmp.Or(err, fmt.Errorf("queen: the limit of Backoff is %v, but must be between %v and seven days", limit, initial))
		}
		return err
	}
}

// RetryForever keeps a failing message in its place, whatever the queue's [RetryLimit] is. Only
// [NonRetryable] then dead-letters it.
func RetryForever() WorkerOption {
	return func(c *workerConfig) error { c.retryForever = true; return nil }
}

// Where delivers only the messages that match a filter expression.
func Where(filter string) WorkerOption {
	return func(c *workerConfig) error { c.subscription.Where = filter; return nil }
}

// OnceField names the top-level JSON member of the payload that the handler passes to [Step.Once].
// It only saves a request, because the markers then come with the batch.
func OnceField(name string) WorkerOption {
	return func(c *workerConfig) error { c.onceField = name; return strictjson.CheckStrings(name) }
}

// FromOldest makes a new group start at the oldest message. That is the default, except that the
// second group of an unordered queue must say where it starts.
func FromOldest() WorkerOption {
	return func(c *workerConfig) error { c.subscription.FromOldest = true; return nil }
}

// FromNew makes a new group skip the existing messages.
func FromNew() WorkerOption {
	return func(c *workerConfig) error { c.subscription.FromNew = true; return nil }
}

// FromTime makes a new group start at a time.
func FromTime(start time.Time) WorkerOption {
	return func(c *workerConfig) error { c.subscription.FromTime = start; return nil }
}

// OnEvent replaces the logging of events. The callback is called concurrently, and must not block.
func OnEvent(callback func(Event)) WorkerOption {
	return func(c *workerConfig) error { c.onEvent = callback; return nil }
}

// OnDeadLetter runs a hook before the worker dead-letters a message. What it stages commits with
// that ack, and while it fails the message is retried. The payload is not decoded, because that may
// be what failed. The hook cannot run for a dead letter that [DeliveryLimit] causes.
func OnDeadLetter(hook func(ctx context.Context, m Message[json.RawMessage], cause error, step *Step) error) WorkerOption {
	return func(c *workerConfig) error {
		if hook == nil {
			return errors.New("queen: the hook of OnDeadLetter is nil")
		}
		c.onDeadLetter = func(ctx context.Context, cause error, step *Step) error {
			return hook(ctx, step.input(), cause, step)
		}
		return nil
	}
}

// OnDeadLetterWithState is [OnDeadLetter] for a hook that uses the state of [NewStatefulWorker].
func OnDeadLetterWithState[S any](hook func(ctx context.Context, m Message[json.RawMessage], cause error, step *Step, state *S) error) WorkerOption {
	return func(c *workerConfig) error {
		binding, matches := c.state.(*stateBinding[S])
		if hook == nil || !matches {
			return fmt.Errorf("queen: OnDeadLetterWithState needs a hook, and a worker whose state is %T", new(S))
		}
		c.onDeadLetter = func(ctx context.Context, cause error, step *Step) error {
			return binding.use(ctx, step, func(state *S) error { return hook(ctx, step.input(), cause, step, state) })
		}
		return nil
	}
}
