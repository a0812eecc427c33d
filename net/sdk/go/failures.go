package queen

import (
	"cmp"
	"errors"
	"sync"
	"time"
)

// A failurePolicy decides the ack of a message that failed.
type failurePolicy struct {
	config *workerConfig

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
	switch {
	case decision.status != ackFailed:
		return decision
	case p.config.retryForever:
		return p.wait(message, err, queue)
	case hopeless || errors.Is(err, ErrInvalidPayload):
		return outcome{status: ackDeadLetter, err: err, final: true}
	}
	delays, ofQueue := p.backoff(queue)
	decision.delay, decision.queueDelays = delays.after(message.RetryCount+1), ofQueue
	if !ofQueue {
		decision.delay = jitter(decision.delay)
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
	delays, _ := p.backoff(queue)
	return outcome{status: ackRetry, err: err, delay: jitter(delays.after(message.DeliveryAttempt - first.attempt + 1))}
}

func (p *failurePolicy) backoff(queue *queueSettings) (delays backoff, ofQueue bool) {
	switch {
	case p.config.backoff != nil:
		return *p.config.backoff, false
	case p.config.queueBackoff || queue.RetryDelay > 0 && (queue.Unordered || queue.RetryBackoff > 1):
		limit := cmp.Or(time.Duration(queue.RetryDelayMax)*time.Millisecond, maxRetryDelay)
		return backoff{time.Duration(queue.RetryDelay) * time.Millisecond, limit, max(1, queue.RetryBackoff)}, true
	}
	return backoff{time.Second, 5 * time.Minute, 2}, false
}
