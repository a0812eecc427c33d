package queen

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"queen/internal/bridge"
	"queen/internal/identity"
)

const markerNamespace = "queen-once"

// A Step stages the effects that commit with a message's ack. Add messages and timers with
// [Queue.Stage] and [Queue.StageTimer].
//
// After any of its methods has failed, the step fails, even if the handler returns nil. A Step is
// safe for concurrent use, and returns [ErrStepEnded] once its handler has returned.
type Step struct {
	from        origin // has the handler's context
	message     *rawMessage
	ledger      *ledger
	session     *session
	stateID     keyID
	compensates bool // the step belongs to the dead-letter hook
	hasHook     bool
	hasJobName  atomic.Bool // a push has returned the name of a delayed job
	cause       error       // in the hook: the error for which the message is dead-lettered
	// With hasHook: asks the broker whether the message is still leased to this worker.
	renewLease func() error
	// explain may add a hint to a failure. Only the handler's goroutine uses it.
	explain func(error) error
	state   any // points to the value that the handler may change
	// A timeout is no failure if a read had to wait for an outage.
	loads     atomic.Int32
	metOutage atomic.Bool

	mu           sync.Mutex
	effects      effects
	outputs      *identity.Outputs
	err          error
	releases     []*Lock
	openMarks    int
	repeatedFact bool
	ended        bool
	inInbox      bool
	inboxUses    map[string]string
	inboxChecks  map[string]func() error
	// For each key that the inbox has used: the error with which it fails the step, if any.
	inboxFailures map[string]error
	// Replaces any other error of the step, because only its text tells the operator what to do.
	inboxConflict error
	// The error of an inbox call that the handler has repeated. It replaces all but a conflict, so
	// that a retry helper cannot turn an outage, which spends no retry, into a failure.
	inboxRetriedError error
}

// Key returns an idempotency key for other systems. It is the same on every redelivery and
// dead-letter replay of the message.
func (s *Step) Key() string {
	return s.message.Group + ":" + cmp.Or(s.message.ReplayOf.MessageID, s.message.ID)
}

func (s *Step) lineage() identity.Lineage {
	m := s.message
	// The relay marks a delayed row that reuses an identity as its name.
	if strings.HasSuffix(cmp.Or(m.ReplayOf.MessageID, m.ID), "6e616d65") {
		return identity.Read(m.Tenant, m.Queue, m.Partition, "", "")
	}
	return identity.Read(m.Tenant, m.Queue, m.Partition, cmp.Or(m.ReplayOf.TransactionID, m.TransactionID), m.Headers[identity.Header])
}

// hookSuffix makes each failure of a replayed message a new event for the dead-letter hook.
func (s *Step) hookSuffix() string {
	switch {
	case !s.compensates:
		return ""
	case s.message.ReplayOf != Original{}:
		return ":dead-letter:" + s.message.TransactionID
	}
	return ":dead-letter"
}

// Once marks a business fact for this consumer group, for a TTL or [Forever]. If it was marked
// before, Once returns false, and no staged effect commits. The message completes unless the step fails.
//
// So Once decides on the whole message, and fails if a step repeats a key. To skip single items of a
// message, mark them with [Step.Get] and [Step.Put].
func (s *Step) Once(ctx context.Context, key string, ttl time.Duration) (first bool, err error) {
	id := markerID(s.message.Group, key)
	lifetime, err := toExpiry("the TTL of Once", ttl)
	// A missing field decodes as "", and all such messages would pass as repeats of the first.
	err = cmp.Or(err, checkName("the key of Once", key))
	if err := s.update(func() error { s.openMarks++; return err }); err != nil {
		return false, err
	}
	marker, err := s.read(ctx, id)
	if err != nil {
		return false, err
	}
	err = s.update(func() error {
		s.openMarks--
		if marker != nil {
			s.repeatedFact = true
			return nil
		}
		if s.effects.keys[id] != nil {
			return fmt.Errorf("queen: this step has already called Once with %q; mark the items of a message with Get and Put", key)
		}
		return s.effects.addWrite(kvOp{Op: "put", keyID: id, expiry: lifetime, Value: json.RawMessage("true")})
	})
	return err == nil && marker == nil, err
}

// Get decodes a key's value into target, and reports whether the key exists. It sees staged writes.
// If the key changes before the commit, the handler runs again without spending a retry.
func (s *Step) Get(ctx context.Context, namespace, key string, target any) (found bool, err error) {
	id := keyID{namespace, key}
	value, err := s.read(ctx, id)
	if err != nil {
		return false, err
	}
	err = s.update(func() (err error) {
		value, err = s.effects.keys[id].applyTo(value)
		return cmp.Or(s.checkNotState(id), err)
	})
	if err != nil || value == nil {
		return false, err
	}
	err = s.fail(Row{Key: key, Value: value}.Decode(target))
	return err == nil, err
}

// Put stages a value, for a TTL or [Forever].
func (s *Step) Put(namespace, key string, value any, ttl time.Duration) error {
	return s.write(putOp(keyID{namespace, key}, value, ttl, nil))
}

// Delete stages the removal of a key.
func (s *Step) Delete(namespace, key string) error {
	return s.write(deleteOp(keyID{namespace, key}, nil))
}

// Incr stages an increment, which does not conflict with others. The message fails if the sum is
// outside the bounds.
func (s *Step) Incr(namespace, key string, delta int64, ttl time.Duration, bounds ...Bound) error {
	return s.write(incrOp(keyID{namespace, key}, delta, ttl, bounds))
}

// DeleteState stages the removal of the partition's state, whatever the handler does to its value.
func (s *Step) DeleteState() error {
	if s.stateID.Namespace == "" {
		return s.fail(errors.New("queen: DeleteState needs a worker from NewStatefulWorker"))
	}
	return s.stageState(kvOp{Op: "delete", keyID: s.stateID})
}

// Guard lets the step commit only while the lock is held. If the handler then releases it with its
// own context, as with defer or [Lock.Run], the release follows the commit.
func (s *Step) Guard(lock *Lock) error {
	return s.update(func() error { s.effects.addGuard(lock); return lock.checkHeld() })
}

// postponeRelease reports whether the step needs the lock for its commit. The worker then releases it.
func (s *Step) postponeRelease(lock *Lock) (needed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if needed = s.from.ctx.Err() == nil && slices.Contains(s.effects.guards, lock); needed {
		s.releases = append(s.releases, lock)
	}
	return needed
}

// input returns a copy of the message, so that a rerun does not see the changes of a handler.
func (s *Step) input() rawMessage {
	message := *s.message
	message.Headers, message.Data = maps.Clone(message.Headers), bytes.Clone(message.Data)
	return message
}

// update runs change under the mutex unless the step has ended, and records its error.
func (s *Step) update(change func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return ErrStepEnded
	}
	err := contextError(s.from.ctx)
	if s.inInbox {
		err = bridge.ErrStagedInInbox
	} else if err == nil {
		err = change()
	}
	if s.err == nil {
		s.err = err
	}
	return err
}

func (s *Step) origin() origin       { return s.from }
func (s *Step) fail(err error) error { return s.update(func() error { return err }) }

// read returns a key as the partition's earlier steps left it, and makes the commit depend on it.
func (s *Step) read(ctx context.Context, id keyID) (json.RawMessage, error) {
	if err := s.update(func() error { s.effects.addRead(id); return id.check() }); err != nil {
		return nil, err
	}
	for {
		if value, cached, err := s.ledger.value(id); cached {
			return value, s.fail(err)
		}
		if err := s.load(ctx, id); err != nil {
			return nil, s.fail(err)
		}
	}
}

func (s *Step) load(ctx context.Context, id keyID) error {
	s.loads.Add(1)
	defer s.loads.Add(-1)
	if ctx != s.from.ctx {
		var cancel context.CancelFunc
		ctx, cancel = withEndOf(ctx, s.from.ctx)
		defer cancel()
	}
	startedAt := time.Now()
	err := s.ledger.load(ctx, id, s.message)
	if s.session.hadOutageSince(startedAt) {
		s.metOutage.Store(true)
	}
	return err
}

func (s *Step) waitedForOutage() bool {
	return s.loads.Load() > 0 && !s.session.connected() || s.metOutage.Load()
}

func (s *Step) checkNotState(id keyID) error {
	if id == s.stateID {
		return fmt.Errorf("queen: key %q is the partition's state; use the handler's state argument", id)
	}
	return nil
}

func (s *Step) write(op kvOp, err error) error {
	if err = cmp.Or(err, s.checkNotState(op.keyID)); err != nil {
		return s.fail(err)
	}
	return s.update(func() error { return s.effects.addWrite(op) })
}

func (s *Step) stageState(op kvOp) error {
	return s.update(func() error {
		if s.effects.keys[s.stateID] != nil {
			return nil // DeleteState wins.
		}
		return s.effects.addWrite(op)
	})
}

var errStepTransactionID = errors.New("queen: a step takes no TransactionID, because a duplicate would roll it back; use Once")

func (s *Step) stageMessage(queue definition, message outgoing) (string, error) {
	err := s.update(func() error {
		if message.TransactionID != "" {
			return errStepTransactionID
		}
		message.TransactionID = s.outputID(identity.Output{
			Queue: message.Queue, Partition: *message.Partition, Payload: message.Payload, Headers: message.Headers,
			Delayed: message.delayMs != nil,
		})
		s.effects.targets = append(s.effects.targets, queue)
		if message.delayMs != nil {
			s.hasJobName.Store(true)
			timer, err := message.timer("schedule", message.jobName())
			s.effects.addTimer(timer)
			return err
		}
		message.TraceID = cmp.Or(message.TraceID, s.message.TraceID)
		s.effects.pushes = append(s.effects.pushes, message)
		return nil
	})
	return message.jobName(), err
}

func (s *Step) stageTimer(queue definition, timer timerOp) error {
	return s.update(func() error {
		if timer.Txn != "" {
			return errStepTransactionID
		}
		if timer.Op == "schedule" {
			timer.Txn = s.outputID(identity.Output{
				Queue: timer.Queue, Partition: *timer.Partition, Payload: timer.Data, Headers: timer.Headers, Delayed: true,
			})
		}
		s.effects.targets = append(s.effects.targets, queue)
		s.effects.addTimer(timer)
		return nil
	})
}

func (s *Step) outputID(output identity.Output) string {
	if s.outputs == nil {
		input := identity.Output{Payload: s.message.Data, Headers: s.message.Headers, Redelivered: s.message.DeliveryAttempt > 1, Timeline: s.message.Timeline}
		s.outputs = identity.NewOutputs(s.lineage(), input, s.message.Group, s.Key(), s.hookSuffix())
	}
	return s.outputs.Add(output)
}

func (s *Step) labelOutputs() error {
	if s.outputs == nil {
		return nil
	}
	labels, err := s.outputs.Finish()
	for i, push := range s.effects.pushes {
		if headers := labels[push.TransactionID]; headers != nil {
			s.effects.pushes[i].Headers = headers
		}
	}
	for id, timer := range s.effects.timers {
		if timer.Headers = labels[timer.Txn]; timer.Headers != nil {
			s.effects.timers[id] = timer
		}
	}
	return err
}

// checkInbox fails if SQL that the handler gave to an inbox has not committed. The caller holds the
// mutex. It is released during each check, so another goroutine may add a check meanwhile.
func (s *Step) checkInbox() error {
	for len(s.inboxChecks) > 0 {
		for key, check := range s.inboxChecks {
			delete(s.inboxChecks, key)
			if err := s.unlocked(check); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Step) unlocked(code func() error) error {
	s.mu.Unlock()
	defer s.mu.Lock()
	return code()
}

// finish ends staging, and combines the handler's error with those of the step.
func (s *Step) finish(err error) (effects, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		err = s.checkInbox()
	}
	s.ended = true
	switch {
	case err != nil && s.inboxConflict != nil:
		return s.effects.reads(), s.inboxConflict
	case err != nil && s.inboxRetriedError != nil:
		return s.effects.reads(), s.inboxRetriedError
	case err != nil && s.explain != nil:
		return s.effects.reads(), s.explain(err)
	case err != nil:
		return s.effects.reads(), err
	case s.err != nil:
		return s.effects.reads(), s.err
	case s.openMarks > 0:
		return s.effects.reads(), errors.New("queen: the handler returned while a call of Once was running")
	case s.repeatedFact:
		return s.effects.reads(), nil
	}
	if err := s.labelOutputs(); err != nil {
		return s.effects.reads(), err
	}
	return s.effects, nil
}
