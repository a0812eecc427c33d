package queen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// maxGuardResends limits how often a commit is repeated because a guarding lock was renewed meanwhile.
const maxGuardResends = 10

// transactionBody is a transaction, or one element of a request to the steps route.
type transactionBody struct {
	Key        string    `json:"idempotencyKey,omitempty"`
	Strict     bool      `json:"strict,omitempty"`
	Operations []any     `json:"operations,omitempty"`
	KV         []kvOp    `json:"kv,omitempty"`
	Timers     []timerOp `json:"timers,omitempty"`
}

type pushOp struct {
	Type  string     `json:"type"`
	Items []outgoing `json:"items"`
}

// A verdict is the broker's decision on a transaction.
type verdict struct {
	Success                 bool
	Reason, KVReason, Error string
	// FailedIndex counts acks, pushed items, KV operations and timers, in that order.
	FailedIndex  int
	DeadLettered int
	// Results begins with those of the KV operations, in the short response of a step.
	Results []storedKey
}

func (v *verdict) complete() bool { return v.Success || v.Reason != "" }

func (v *verdict) rollback() *Error {
	if v.Reason == "kv_precondition" {
		return conflictError(v.KVReason)
	}
	rollback := &Error{Status: 200, Code: v.Reason, Message: v.Error}
	// A rollback has only the text of an ack's rejection, from which the broker too derives its code.
	switch isAck := v.Reason == "rejected_ack"; {
	case isAck && strings.Contains(v.Error, "an earlier message of this partition is unfinished"):
		rollback.Reason = "earlier_unfinished"
		rollback.Message = "an earlier message of the partition is unfinished; ack the earlier messages first, or call AckThrough to complete them too"
	case isAck && strings.Contains(v.Error, "another ack of this request redelivers this message"):
		rollback.Reason = "behind_failure"
		rollback.Message = "an earlier message of the partition failed in the same transaction; leave this ack out, " +
			"since its message is delivered again, or ack the failed message with NonRetryable"
	}
	return rollback
}

// A Tx collects acks, pushes, key writes and timers that commit together or not at all. Add
// messages with [Queue.Stage]. [Tx.Commit] returns the first error of any addition. A Tx holds
// nothing in the broker, so it needs no rollback. It is not safe for concurrent use.
type Tx struct {
	from    origin
	body    transactionBody
	guards  []*Lock
	markers []int // the positions in body.KV of the writes of Once
	targets []definition
	err     error

	request *request // set by the first Commit
	decided bool
}

// NewTx returns an empty transaction. The context only supplies the trace of its messages.
func (c *Client) NewTx(ctx context.Context) *Tx {
	return &Tx{from: origin{ctx, c, defaultPartition}}
}

// Ack adds [Client.Ack]. The message's lease then fences the whole transaction.
func (tx *Tx) Ack(message Delivery, result error) { tx.addAck(outcomeOf(result).ack(&message)) }

// AckThrough adds [Client.AckThrough].
func (tx *Tx) AckThrough(message Delivery, result error) {
	ack := outcomeOf(result).ack(&message)
	ack.Through = true
	tx.addAck(ack)
}

func (tx *Tx) addAck(ack ackOp) {
	if tx.fail(nil) == nil {
		tx.body.Operations = append(tx.body.Operations, ack)
	}
}

// Strict makes a transaction of acks alone roll back if an ack has no effect, as a repeated one has.
// A transaction that writes anything else always does.
func (tx *Tx) Strict() { tx.body.Strict = true }

// Put adds [Client.Put].
func (tx *Tx) Put(namespace, key string, value any, ttl time.Duration, conditions ...Condition) {
	tx.write(putOp(keyID{namespace, key}, value, ttl, conditions))
}

// Delete adds [Client.Delete].
func (tx *Tx) Delete(namespace, key string, conditions ...Condition) {
	tx.write(deleteOp(keyID{namespace, key}, conditions))
}

// Incr adds [Client.Incr].
func (tx *Tx) Incr(namespace, key string, delta int64, ttl time.Duration, bounds ...Bound) {
	tx.write(incrOp(keyID{namespace, key}, delta, ttl, bounds))
}

// Check commits only if the key has this version. Version 0 means that the key is absent.
func (tx *Tx) Check(namespace, key string, version int64) {
	tx.write(checkOp(keyID{namespace, key}, version), nil)
}

// Once commits only if the key is absent, and creates it. Otherwise Commit returns [ErrAlreadyMarked].
func (tx *Tx) Once(namespace, key string, ttl time.Duration) {
	tx.markers = append(tx.markers, len(tx.body.KV))
	tx.Put(namespace, key, true, ttl, IfVersion(0))
}

// Guard commits only while the lock is held. Otherwise Commit returns [ErrLockNotHeld].
func (tx *Tx) Guard(lock *Lock) {
	if tx.fail(lock.checkHeld()) == nil && !slices.Contains(tx.guards, lock) {
		tx.guards = append(tx.guards, lock)
	}
}

// Commit sends the transaction. A rollback is an [*Error], which matches [ErrConflict] if a key's
// condition failed. After [ErrOutcomeUnknown], call Commit again: within the broker's idempotency
// window, by default ten minutes, the transaction applies at most once.
func (tx *Tx) Commit(ctx context.Context) error {
	if tx.err != nil || tx.decided {
		return tx.err
	}
	if len(tx.body.Operations)+len(tx.body.KV)+len(tx.body.Timers)+len(tx.guards) == 0 {
		return errors.New("queen: the transaction is empty")
	}
	client := tx.from.client
	if err := client.createQueues(ctx, client, tx.targets...); err != nil {
		return err
	}
	for resends := 0; ; resends++ {
		if tx.request == nil {
			tx.request = tx.newRequest()
		}
		result, err := fetch(ctx, client, tx.request, (*verdict).complete)
		if err != nil {
			return err
		}
		index := result.FailedIndex - len(tx.body.Operations)
		switch guard := index - len(tx.body.KV); {
		case result.Success:
		case result.Reason == "kv_precondition" && slices.Contains(tx.markers, index):
			tx.err = fmt.Errorf("%w: key %q: %w", ErrAlreadyMarked, tx.body.KV[index].keyID, result.rollback())
		case result.Reason != "kv_precondition" || guard < 0 || guard >= len(tx.guards):
			tx.err = result.rollback()
		case resends < maxGuardResends && tx.guards[guard].renewedSince(ctx, tx.request.body.(transactionBody).KV[index]):
			// A new key is safe, because no copy of the old request can pass its guard.
			tx.request = nil
			continue
		default:
			tx.err = fmt.Errorf("%w: %w", tx.guards[guard].notHeld(), result.rollback())
		}
		tx.decided = true
		return tx.err
	}
}

func (tx *Tx) newRequest() *request {
	body := tx.body
	body.KV = slices.Clip(body.KV)
	for _, lock := range tx.guards {
		body.KV = append(body.KV, lock.guard())
	}
	return &request{
		method: "POST", path: route("transaction"), body: body, key: newID(), writes: true, queues: tx.targets,
		loseResponse: tx.from.client.hooks.LostResponses.Take(),
	}
}

func (tx *Tx) origin() origin { return tx.from }

func (tx *Tx) fail(err error) error {
	if tx.request != nil {
		err = errors.New("queen: the transaction was changed after Commit; use a new one")
	}
	tx.err = cmp.Or(tx.err, err)
	return err
}

func (tx *Tx) write(op kvOp, err error) error {
	tx.body.KV = append(tx.body.KV, op)
	return tx.fail(err)
}

func (tx *Tx) stageMessage(queue definition, message outgoing) (string, error) {
	message.TransactionID = cmp.Or(message.TransactionID, newID())
	if message.delayMs != nil {
		timer, err := message.delayedTimer()
		if err != nil {
			return "", tx.fail(err)
		}
		return timer.Key, tx.stageTimer(queue, timer)
	}
	tx.targets = append(tx.targets, queue)
	tx.body.Operations = append(tx.body.Operations, pushOp{"push", []outgoing{message}})
	return message.jobName(), tx.fail(nil)
}

func (tx *Tx) stageTimer(queue definition, timer timerOp) error {
	tx.targets = append(tx.targets, queue)
	tx.body.Timers = append(tx.body.Timers, timer)
	return tx.fail(nil)
}
