package queen

import (
	"errors"
	"sync"
	"time"
)

// A failurePolicy decides the ack of a message that failed.
type failurePolicy struct {
	config *workerConfig
	// random returns a number in [0, 1).
	random func() float64

	mu sync.Mutex
	// waits holds, by partition, the first delivery that failed without spending a retry.
	waits map[string]firstFailure
}

type firstFailure struct {
	messageID string
	attempt   int
}

func (p *failurePolicy) decide(message *rawMessage, err error, queue *queueSettings) outcome {
	decision := outcomeOf(err)
	_, hopeless := as[uncommittable](err)
	rollback, _ := as[*Error](err)
	switch {
	case decision.status != ackFailed:
		return decision
	case rollback != nil && rollback.Code == "duplicate":
		// Retries would outlast the dedup window, and then store the duplicate.
		return outcome{status: ackDeadLetter, err: err, final: true}
	case p.config.retryForever:
		return p.wait(message, err, queue)
	case hopeless || errors.Is(err, ErrInvalidPayload):
		return outcome{status: ackDeadLetter, err: err, final: true}
	}
	delays, ofQueue := p.backoff(queue)
	decision.delay, decision.queueDelays = delays.after(message.RetryCount+1), ofQueue
	if !ofQueue {
		decision.delay = shorten(decision.delay, defaultJitter*p.random())
	}
	decision.final = message.RetryCount >= queue.RetryLimit
	return decision
}

// wait backs off without spending a retry, so the broker does not count these failures.
// DeliveryAttempt includes those of earlier messages, so the count starts at the first one seen here.
func (p *failurePolicy) wait(message *rawMessage, err error, queue *queueSettings) outcome {
	const maxRemembered = 10_000
	p.mu.Lock()
	defer p.mu.Unlock()
	first := p.waits[message.PartitionID]
	if first.messageID != message.ID || first.attempt > message.DeliveryAttempt {
		for partition := range p.waits {
			if len(p.waits) < maxRemembered {
				break
			}
			delete(p.waits, partition)
		}
		first = firstFailure{message.ID, message.DeliveryAttempt}
		p.waits[message.PartitionID] = first
	}
	delays, ofQueue := p.backoff(queue)
	share := defaultJitter
	if ofQueue {
		share = queue.RetryJitter
	}
	delay := delays.after(message.DeliveryAttempt - first.attempt + 1)
	return outcome{status: ackRetry, err: err, delay: shorten(delay, share*p.random())}
}

func (p *failurePolicy) backoff(queue *queueSettings) (delays backoff, ofQueue bool) {
	if p.config.backoff != nil {
		return *p.config.backoff, false
	}
	limit := time.Duration(queue.RetryDelayMax) * time.Millisecond
	return backoff{time.Duration(queue.RetryDelay) * time.Millisecond, limit, max(1, queue.RetryBackoff)}, true
}

// A reaction is what a worker does when the commit of one step has rolled back.
type reaction string

const (
	dropLease     reaction = "drop_lease"
	waitForSpace  reaction = "wait_for_space"
	rerunStep     reaction = "rerun"
	failStep      reaction = "fail"
	unprocessable reaction = "unprocessable"
)

// reactionTo takes the broker's reason, and whether another step has changed or claimed a key of this one.
func reactionTo(reason string, conflicts bool) reaction {
	switch {
	case reason == "rejected_ack":
		return dropLease
	case reason == "queue_full", reason == "storage_full":
		return waitForSpace
	case reason == "kv_precondition" && conflicts:
		return rerunStep
	case reason == "kv_precondition", reason == "internal", reason == "duplicate":
		return failStep
	}
	return unprocessable
}
