package queen

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
)

const (
	maxMergedItems = 1000
	maxMergedBytes = 1 << 20
	// maxPushSenders limits the requests in flight for each queue. Further calls share the next one.
	maxPushSenders = 2
)

// A pushMerger sends concurrent pushes to one queue in shared requests. Each call gets the result
// that it would get alone.
type pushMerger struct {
	client *Client
	mu     sync.Mutex
	queues map[string]*pushQueue
}

type pushQueue struct {
	waiting []*pushCall
	senders int
}

type pushCall struct {
	queue  definition
	items  []outgoing
	flight *pushFlight // nil while the call waits
	done   chan struct{}
	rows   []pushRow
	err    error
}

// A pushFlight is a request, which is cancelled when its last caller leaves.
type pushFlight struct {
	callers int
	cancel  context.CancelFunc
}

type pushRow struct {
	MessageID     string `json:"message_id"`
	Status, Error string
}

func (r pushRow) complete() bool { return r.Status != "" }

func (m *pushMerger) push(ctx context.Context, target definition, items []outgoing) ([]pushRow, error) {
	if len(items) == 0 || ctx.Err() != nil {
		return nil, contextError(ctx)
	}
	name, call := items[0].Queue, &pushCall{queue: target, items: items, done: make(chan struct{})}
	m.mu.Lock()
	queue := m.queues[name]
	if queue == nil {
		queue = new(pushQueue)
		m.queues[name] = queue
	}
	queue.waiting = append(queue.waiting, call)
	if queue.senders < maxPushSenders {
		queue.senders++
		go m.drain(name, queue)
	}
	m.mu.Unlock()
	select {
	case <-call.done:
		return call.rows, call.err
	case <-ctx.Done():
		return m.abandon(queue, call, contextError(ctx))
	}
}

func (m *pushMerger) abandon(queue *pushQueue, call *pushCall, cause error) ([]pushRow, error) {
	m.mu.Lock()
	if call.flight == nil {
		queue.waiting = slices.DeleteFunc(queue.waiting, func(other *pushCall) bool { return other == call })
		m.mu.Unlock()
		return nil, cause
	}
	call.flight.callers--
	last := call.flight.callers == 0
	m.mu.Unlock()
	if last {
		call.flight.cancel()
		<-call.done
		if !errors.Is(call.err, context.Canceled) {
			return call.rows, call.err
		}
		if attempt, ok := as[lastAttempt](call.err); ok {
			cause = fmt.Errorf("%w; %w", cause, attempt)
		}
		if !errors.Is(call.err, ErrOutcomeUnknown) {
			return nil, cause
		}
	}
	return nil, fmt.Errorf("%w: %w", ErrOutcomeUnknown, cause)
}

func (m *pushMerger) drain(name string, queue *pushQueue) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for len(queue.waiting) > 0 {
		calls := slices.Clone(queue.waiting[:mergeable(queue.waiting)])
		queue.waiting = slices.Delete(queue.waiting, 0, len(calls))
		ctx, cancel := context.WithCancel(context.Background())
		flight := &pushFlight{len(calls), cancel}
		for _, call := range calls {
			call.flight = flight
		}
		m.mu.Unlock()
		m.send(ctx, calls)
		cancel()
		m.mu.Lock()
	}
	if queue.senders--; queue.senders == 0 {
		delete(m.queues, name)
	}
}

// mergeable counts the leading calls that fit in one request. Calls that repeat an id stay apart,
// because within a request a repeat is a duplicate even if the queue does not deduplicate.
func mergeable(calls []*pushCall) int {
	ids, bytes := map[string]bool{}, 0
	for count, call := range calls {
		for _, item := range call.items {
			bytes += item.size()
			if count > 0 && (ids[item.TransactionID] || len(ids) >= maxMergedItems || bytes > maxMergedBytes) {
				return count
			}
			ids[item.TransactionID] = true
		}
	}
	return len(calls)
}

func (m *pushMerger) send(ctx context.Context, calls []*pushCall) {
	var items []outgoing
	target := calls[0].queue
	for _, call := range calls {
		items = append(items, call.items...)
		if len(call.queue.options) > 0 {
			target = call.queue
		}
	}
	push := &request{method: "POST", path: route("push"), body: parameters{"items": items}, key: newID(), writes: true}
	rows, err := fetch(ctx, queueSender{m.client, target}, push, func(rows *[]pushRow) bool { return allComplete(*rows, len(items)) })
	// A malformed request fails on every attempt. The other rejections may follow a lost success.
	if len(calls) > 1 && (rejection(err, 400) != nil || !push.attempts.inDoubt() && rejection(err, 403, 413) != nil) {
		m.send(ctx, calls[:len(calls)/2])
		m.send(ctx, calls[len(calls)/2:])
		return
	}
	for _, call := range calls {
		if call.err = err; err == nil {
			call.rows, rows = rows[:len(call.items)], rows[len(call.items):]
		}
		close(call.done)
	}
}
