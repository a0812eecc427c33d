package queen

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"queen/internal/strictjson"
)

const defaultPartition = "Default"

// A MessageOption describes an outgoing message.
type MessageOption func(*outgoing) error

// outgoing is an item of a push.
type outgoing struct {
	Queue         string            `json:"queue"`
	Partition     *string           `json:"partition"`
	TransactionID string            `json:"transactionId,omitempty"`
	TraceID       string            `json:"traceId,omitempty"`
	Headers       map[string]string `json:"headers,omitempty"`
	Payload       json.RawMessage   `json:"payload"`
	delayMs       *int64
}

// Partition sets the partition, within which messages keep their order. The default is "Default",
// or in a step the partition that the input's producer named. A worker with [State] needs names of
// 1 to 512 bytes, because they become keys.
func Partition(name string) MessageOption {
	return func(m *outgoing) error { m.Partition = &name; return strictjson.CheckStrings(name) }
}

// TransactionID sets the deduplication key, which is unique by default. A step's push takes none,
// because a duplicate would roll back the whole step.
func TransactionID(id string) MessageOption {
	return func(m *outgoing) error { m.TransactionID = id; return checkName("TransactionID", id) }
}

// TraceID sets the UUID under which the broker's traces list the message. A step's pushes inherit it.
func TraceID(id string) MessageOption {
	return func(m *outgoing) error { m.TraceID = id; return strictjson.CheckStrings(id) }
}

// Headers adds text that travels beside the payload. Names are lowercase.
func Headers(headers map[string]string) MessageOption {
	return func(m *outgoing) error {
		if m.Headers == nil {
			m.Headers = map[string]string{}
		}
		maps.Copy(m.Headers, headers)
		for name, value := range headers {
			if err := strictjson.CheckStrings(name, value); err != nil {
				return err
			}
		}
		return nil
	}
}

// Delay stores the message as a timer until the delay has passed. It must be zero or at least a
// microsecond, so that an untyped 30 is an error.
func Delay(delay time.Duration) MessageOption {
	return func(m *outgoing) (err error) { m.delayMs, err = delayMillis("Delay", delay); return err }
}

// DelayUntil is [Delay] up to a time on this machine's clock. If that has passed, the message is due at once.
func DelayUntil(due time.Time) MessageOption {
	return func(m *outgoing) error {
		if due.IsZero() {
			return errors.New("queen: the time of DelayUntil is not set")
		}
		m.delayMs = pointer(roundUp(max(0, time.Until(due)), time.Millisecond))
		return nil
	}
}

// An origin supplies the trace and the default partition of outgoing messages.
type origin struct {
	ctx       context.Context
	client    *Client
	partition string
}

func (q Queue[T]) newMessage(from origin, data T, options []MessageOption) (outgoing, error) {
	payload, err := q.Encode(data)
	message := outgoing{Queue: q.def.name, Partition: pointer(from.partition), Payload: payload}
	err = cmp.Or(err, applyOptions(&message, options))
	message.Headers = withTrace(from.ctx, from.client.config.tracer, message.Headers)
	return message, err
}

func (m outgoing) jobName() string { return *m.Partition + "/" + m.TransactionID }

// size estimates the encoded size.
func (m outgoing) size() int {
	size := len(m.Queue) + len(*m.Partition) + len(m.TransactionID) + len(m.Payload) + 64
	for name, value := range m.Headers {
		size += len(name) + len(value)
	}
	return size
}

// delayedTimer uses ensure, so that a repeated push does not postpone the job.
func (m outgoing) delayedTimer() (timerOp, error) {
	if strings.Contains(m.TransactionID, "/") {
		// Otherwise "a" with "b/c" would replace the timer of "a/b" with "c".
		return timerOp{}, errors.New(`queen: the TransactionID of a delayed push must not contain "/"`)
	}
	return m.timer("ensure", m.jobName())
}

// An Item is one message of [Queue.PushBatch].
type Item[T any] struct {
	Data    T
	Options []MessageOption
}

// A PushResult is the outcome for one message.
type PushResult struct {
	MessageID     string
	TransactionID string
	// JobName identifies the message in an unordered queue. See [Queue.Job].
	JobName string
	// Duplicate means that the queue already knew the TransactionID, and stored no second message.
	Duplicate bool
	// Err is nil if the message is durable or a duplicate.
	Err error
}

// Push stores a message, and returns when it is durable. Concurrent pushes share requests.
// After [ErrOutcomeUnknown], push again with the result's TransactionID.
func (q Queue[T]) Push(ctx context.Context, client *Client, data T, options ...MessageOption) (PushResult, error) {
	results, err := q.PushBatch(ctx, client, []Item[T]{{data, options}})
	return results[0], err
}

// PushBatch stores messages in order. It always returns one result for each item, and the first of
// their errors. It sends nothing if an item cannot be encoded, but is not atomic otherwise; see [Tx].
func (q Queue[T]) PushBatch(ctx context.Context, client *Client, items []Item[T]) ([]PushResult, error) {
	results := make([]PushResult, len(items))
	var plan pushPlan
	var err error
	for i, item := range items {
		var message outgoing
		if message, err = q.newMessage(origin{ctx, client, defaultPartition}, item.Data, item.Options); err == nil {
			err = plan.add(message, &results[i])
		}
		if err != nil {
			if len(items) > 1 {
				err = fmt.Errorf("item %d: %w", i, err)
			}
			break
		}
	}
	if err == nil {
		err = client.createQueues(ctx, client, q.def)
	}
	if err != nil {
		for i := range results {
			results[i].Err = err
		}
		return results, err
	}
	plan.send(ctx, client, q.def)
	for _, result := range results {
		err = cmp.Or(err, result.Err)
	}
	return results, err
}

// A pushPlan divides a batch into its plain messages, and the timer requests for its delayed messages.
type pushPlan struct {
	plain   []outgoing
	results []*PushResult
	delayed []*timerBatch
}

type timerBatch struct {
	timers  []timerOp
	results map[string]*PushResult // by timer key, which a request may name only once
	bytes   int
}

func (p *pushPlan) add(message outgoing, result *PushResult) error {
	message.TransactionID = cmp.Or(message.TransactionID, newID())
	result.TransactionID, result.JobName = message.TransactionID, message.jobName()
	if message.delayMs == nil {
		p.plain, p.results = append(p.plain, message), append(p.results, result)
		return nil
	}
	timer, err := message.delayedTimer()
	if err != nil {
		return err
	}
	var batch *timerBatch
	if len(p.delayed) > 0 {
		batch = p.delayed[len(p.delayed)-1]
	}
	if batch == nil || len(batch.timers) == maxTimers || batch.bytes >= maxMergedBytes || batch.results[timer.Key] != nil {
		batch = &timerBatch{results: map[string]*PushResult{}}
		p.delayed = append(p.delayed, batch)
	}
	batch.timers = append(batch.timers, timer)
	batch.results[timer.Key] = result
	batch.bytes += message.size()
	return nil
}

// send fills in the results. After a request has failed, the later ones share its error.
func (p *pushPlan) send(ctx context.Context, client *Client, queue definition) {
	err := pushInParts(ctx, client, queue, p.plain, p.results)
	if rejected, ok := as[*Error](err); ok && rejected.Code == "push_rejected" {
		err = nil // It concerns one item, and delayed messages have no place in its order.
	}
	for _, batch := range p.delayed {
		var rows []timerResult
		if err == nil {
			rows, err = operate[timerResult](ctx, queueSender{client, queue}, "timers", newID(), batch.timers...)
		}
		for i, timer := range batch.timers {
			result := batch.results[timer.Key]
			if result.Err = err; err == nil {
				result.MessageID = rows[i].MessageID
				result.Duplicate = rows[i].Status == "kept" || rows[i].Status == "duplicate"
			}
		}
	}
}
