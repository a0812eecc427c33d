package queen

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"time"
)

// Forever is the TTL of a key or marker that never expires.
const Forever time.Duration = math.MaxInt64

const maxRetryDelay = 7 * 24 * time.Hour

// toUnits rounds a duration up to the broker's unit. A shorter one is nearly always an untyped
// constant, which Go takes as nanoseconds.
func toUnits(option string, duration, unit time.Duration) (int64, error) {
	if duration >= unit {
		return roundUp(duration, unit), nil
	}
	example := int64(30)
	if duration > 0 && duration < time.Millisecond {
		example = int64(duration)
	}
	return 0, fmt.Errorf("queen: %s is %v, but must be at least %v; write a duration such as %d*time.Second",
		option, duration, unit, example)
}

func toUnitsOrZero(option string, duration, unit time.Duration) (int64, error) {
	if duration == 0 {
		return 0, nil
	}
	return toUnits(option, duration, unit)
}

// delayMillis accepts fractions of a millisecond, since delays are often computed from a deadline.
func delayMillis(option string, delay time.Duration) (*int64, error) {
	if delay < 0 {
		return nil, fmt.Errorf("queen: the delay is %v, but must not be negative; for a time that may have passed, use max(0, time.Until(t))", delay)
	}
	_, err := toUnitsOrZero(option, delay, time.Microsecond)
	return pointer(roundUp(delay, time.Millisecond)), err
}

func roundUp(duration, unit time.Duration) int64 {
	return int64(duration/unit + min(duration%unit, 1))
}

// A backoff is a delay that grows with each failure.
type backoff struct {
	initial, limit time.Duration
	factor         float64
}

// after returns the delay for a count of failures that starts at 1.
func (b backoff) after(failures int) time.Duration {
	if b.initial == 0 {
		return 0
	}
	return time.Duration(min(float64(b.limit), float64(b.initial)*math.Pow(b.factor, float64(failures-1))))
}

const defaultJitter = 0.2

// jitter shortens a delay by up to a fifth.
func jitter(delay time.Duration) time.Duration {
	return shorten(delay, defaultJitter*rand.Float64())
}

func shorten(delay time.Duration, share float64) time.Duration {
	return delay - time.Duration(share*float64(delay))
}

// sleep reports whether the context is still live afterwards.
func sleep(ctx context.Context, duration time.Duration) bool {
	if duration > 0 {
		select {
		case <-time.After(duration):
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}
