package queen

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"
)

const recoveryTimeout = 2 * time.Second

// PopOptions selects the messages of [Queue.Pop]. A zero field leaves the broker's default.
type PopOptions struct {
	Group string
	// Partition restricts the pop to one partition.
	Partition string
	// Batch and Partitions limit the messages, and the partitions that they come from.
	Batch, Partitions int
	// Wait is how long to wait for a message.
	Wait  time.Duration
	Lease time.Duration
	// Where is a filter expression.
	Where string
	// A new group starts at the oldest message, unless FromNew or FromTime is set.
	// The second group of an unordered queue must set one of the three.
	FromOldest bool
	FromNew    bool
	FromTime   time.Time
}

func (o PopOptions) subscription() parameters {
	query := parameters{"consumerGroup": o.Group, "where": o.Where, "subscriptionFrom": formatTime(o.FromTime)}
	if o.FromNew {
		query["subscriptionMode"] = "new"
	} else if o.FromOldest {
		query["subscriptionMode"] = "all"
	}
	return query.withoutZeros()
}

// workerSubscription also states what the group must not have.
func (o PopOptions) workerSubscription() parameters {
	query := o.subscription()
	query["where"], query["conflation"] = cmp.Or(o.Where, "none"), false
	return query
}

// Pop leases messages, which the caller must ack. Most programs use a [Worker] instead.
//
// The payloads are left for [Queue.Decode], because a partition's messages are acked in order: the
// caller must see a message that does not decode, and decide on it.
//
// When the context ends, Pop spends up to two seconds per node on a last request, because a batch may
// be on its way. It can therefore still return messages, whose acks need a live context.
func (q Queue[T]) Pop(ctx context.Context, client *Client, options PopOptions) ([]Message[json.RawMessage], error) {
	lease, leaseErr := toUnitsOrZero("PopOptions.Lease", options.Lease, time.Second)
	wait, waitErr := toUnitsOrZero("PopOptions.Wait", options.Wait, time.Millisecond)
	if err := cmp.Or(q.def.check(), leaseErr, waitErr); err != nil {
		return nil, err
	}
	if err := client.createQueues(ctx, client, q.def); err != nil {
		return nil, err
	}
	query := options.subscription()
	query["batch"], query["partitions"], query["leaseSeconds"] = options.Batch, options.Partitions, lease
	query["wait"], query["timeout"] = wait > 0, wait
	pop := popRequest(q.def.name, query.withoutZeros(), min(options.Wait, Forever/2))
	if options.Partition != "" {
		pop.path += "/partition/" + escape(options.Partition)
	}
	leased, err := fetch(ctx, client, pop, hasMessages)
	return leased.Messages, err
}

func popRequest(queue string, query parameters, wait time.Duration) *request {
	return &request{method: "GET", path: route("pop", "queue", queue), query: query, wait: wait, popName: newID(), mayBeEmpty: true}
}

// recoverBatch repeats a cancelled pop without waiting, and reports whether it now has messages.
// A response that crossed the cancellation would otherwise hold its lease until it expires.
func (c *Client) recoverBatch(cancelled context.Context, r *request) bool {
	leased, isPop := r.result.(*batch)
	if !isPop || c.requests.ctx.Err() != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(cancelled), time.Duration(len(c.nodes))*recoveryTimeout)
	defer cancel()
	r.query["wait"], r.wait, r.requiredQueues = false, 0, ""
	for i := 0; i < len(c.nodes) && ctx.Err() == nil; i++ {
		if c.attempt(ctx, r, nil, recoveryTimeout, false) == nil {
			return len(leased.Messages) > 0
		}
		r.attempts.abandon(time.Now())
		r.node = (r.node + 1) % len(c.nodes)
	}
	return false
}

func hasMessages(b *batch) bool { return b.Messages != nil }

type ackStatus string

const (
	ackCompleted  ackStatus = "completed"
	ackFailed     ackStatus = "failed"
	ackRetry      ackStatus = "retry"
	ackDeadLetter ackStatus = "dlq"
)

type ackOp struct {
	Type          string    `json:"type,omitempty"`
	TransactionID string    `json:"transactionId"`
	PartitionID   string    `json:"partitionId"`
	LeaseID       string    `json:"leaseId"`
	Group         string    `json:"consumerGroup"`
	Status        ackStatus `json:"status"`
	Error         string    `json:"error,omitempty"`
	DelayMs       *int64    `json:"delayMs,omitempty"`
	Through       bool      `json:"through,omitempty"`
}

// An outcome decides the ack of a message.
type outcome struct {
	status ackStatus
	err    error // nil for a success, and for a message that is handed back
	delay  time.Duration
	// queueDelays means that the broker applies the queue's delay, which delay only estimates.
	queueDelays bool
	final       bool // the ack will dead-letter the message
}

func outcomeOf(err error) outcome {
	if err == nil {
		return outcome{status: ackCompleted}
	}
	if _, ok := as[nonRetryable](err); ok {
		return outcome{status: ackDeadLetter, err: err, final: true}
	}
	if later, ok := as[retryAfter](err); ok {
		return outcome{status: ackRetry, err: err, delay: later.delay}
	}
	return outcome{status: ackFailed, err: err, queueDelays: true}
}

func (o outcome) ack(message *Delivery) ackOp {
	ack := ackOp{
		Type: "ack", TransactionID: message.TransactionID, PartitionID: message.PartitionID,
		LeaseID: message.LeaseID, Group: message.Group, Status: o.status,
	}
	if o.err != nil {
		ack.Error = describeError(o.err)
	}
	if !o.queueDelays && (o.status == ackFailed || o.status == ackRetry) {
		ack.DelayMs = pointer(roundUp(o.delay, time.Millisecond))
	}
	return ack
}

// Ack settles a popped message. The result has the meaning of a handler's: nil completes the message,
// [NonRetryable] dead-letters it, [RetryAfter] delays it, and any other error spends a retry.
//
// It returns [ErrEarlierUnfinished] until the earlier messages of the partition are acked, and
// [ErrLeaseLost] after the lease has ended.
func (c *Client) Ack(ctx context.Context, message Delivery, result error) error {
	tx := c.NewTx(ctx)
	tx.Ack(message, result)
	err := tx.Commit(ctx)
	if rejected, ok := as[*Error](err); ok && rejected.Is(ErrEarlierUnfinished) {
		rejected.Code = rejected.Reason // The caller has sent an ack, not a transaction.
	}
	return err
}

// AckThrough is [Client.Ack], and also completes the earlier messages of the partition. Use it only
// if all of them have been handled.
func (c *Client) AckThrough(ctx context.Context, message Delivery, result error) error {
	tx := c.NewTx(ctx)
	tx.AckThrough(message, result)
	return tx.Commit(ctx)
}

type renewal struct {
	Success      *bool
	PartitionIDs []string
}

func renewLease(ctx context.Context, via sender, id string, seconds int64) (renewal, error) {
	return fetch(ctx, via, &request{
		method: "POST", path: route("lease", id, "extend"), body: parameters{"seconds": seconds},
	}, func(r *renewal) bool { return r.Success != nil })
}

// Renew makes the lease of a message's pop last for the duration from now. It returns
// [ErrLeaseLost] if the message is no longer leased.
func (c *Client) Renew(ctx context.Context, message Delivery, lease time.Duration) error {
	seconds, err := toUnits("the lease", lease, time.Second)
	if err != nil {
		return err
	}
	renewed, err := renewLease(ctx, c, message.LeaseID, seconds)
	if err == nil && !renewed.covers(&message) {
		return ErrLeaseLost
	}
	return err
}

func (r renewal) covers(message *Delivery) bool {
	return *r.Success && slices.Contains(r.PartitionIDs, message.PartitionID)
}
