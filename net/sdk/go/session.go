package queen

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// A session sends a worker's requests. They outlast any outage, and report its start and end. A
// cluster below the required format level counts as an outage.
type session struct {
	client *Client
	// halted ends when a stopping worker gives up its remaining requests.
	halted context.Context
	emit   func(Event)

	mu         sync.Mutex
	down       bool
	restoredAt time.Time
}

func (s *session) send(ctx context.Context, r *request) error {
	onRetry := r.onRetry
	r.persistent, r.onRetry = true, func(err error) {
		s.record(err)
		if onRetry != nil {
			onRetry(err)
		}
	}
	err := s.client.send(ctx, r)
	for refusals := 1; isLevelTooLow(err); refusals++ {
		if s.client.warnings.add(codeLevelTooLow) {
			s.client.config.log.Warn("queen: workers wait until the cluster is upgraded", "error", err)
		}
		r.onRetry(err)
		if !sleep(ctx, jitter(outageBackoff.after(refusals))) {
			return fmt.Errorf("%w; %w", contextError(ctx), lastAttempt{err})
		}
		err = s.client.send(ctx, r)
	}
	if err == nil {
		s.record(nil)
	}
	return err
}

func (s *session) record(err error) {
	s.mu.Lock()
	changed := s.down != (err != nil)
	if s.down = err != nil; changed && !s.down {
		s.restoredAt = time.Now()
	}
	s.mu.Unlock()
	if changed {
		s.emit(Event{Kind: EventConnection, Err: err})
	}
}

func (s *session) connected() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.down
}

func (s *session) hadOutageSince(start time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.down || s.restoredAt.After(start)
}

// recordStack stores the stack of a panic as a trace of the message that it has dead-lettered.
func (s *session) recordStack(message *Delivery, cause error) {
	failure, panicked := as[*PanicError](cause)
	if !panicked {
		return
	}
	ctx, cancel := context.WithTimeout(s.halted, releaseTimeout)
	defer cancel()
	if err := s.client.Do(ctx, "POST", route("traces"), parameters{
		"transactionId": message.TransactionID, "partitionId": message.PartitionID, "consumerGroup": message.Group,
		"eventType": "error", "data": parameters{"stack": truncate(failure.Stack, 4<<10)},
	}, nil); err != nil {
		s.client.config.log.Debug("queen: could not store the stack of a dead letter", "error", err)
	}
}
