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

// Timing says when a timer fires. Without Every and Cron it fires once, after Delay.
type Timing struct {
	// Delay is the time until the first run.
	Delay time.Duration
	// Every repeats the timer at a fixed interval.
	Every time.Duration
	// Cron repeats the timer on a calendar in TimeZone, by default UTC.
	Cron, TimeZone string
	// Until ends a recurring timer at a time.
	Until time.Time
	// Count ends a recurring timer after this many runs.
	Count int
	// CatchUp says which missed runs fire: "one", "all" or "none".
	CatchUp string
}

type timerID struct {
	Queue string `json:"queue"`
	Key   string `json:"timerKey"`
}

type timerRule struct {
	Every    int64  `json:"every,omitempty"`
	Cron     string `json:"cron,omitempty"`
	TimeZone string `json:"timeZone,omitempty"`
}

type timerOp struct {
	Op string `json:"op"`
	timerID
	timerRule
	Partition *string           `json:"partition,omitempty"`
	DelayMs   *int64            `json:"delayMs,omitempty"`
	Txn       string            `json:"txn,omitempty"`
	Headers   map[string]string `json:"headers,omitempty"`
	Data      json.RawMessage   `json:"data,omitempty"`
	Until     string            `json:"until,omitempty"`
	Count     int               `json:"count,omitempty"`
	CatchUp   string            `json:"catchUp,omitempty"`
}

type timerResult struct{ Status, MessageID string }

func (r timerResult) complete() bool { return r.Status != "" }

func (m outgoing) timer(op, key string) (timerOp, error) {
	if m.TraceID != "" {
		return timerOp{}, errors.New("queen: a timer or delayed push takes no TraceID; put it in a header")
	}
	return timerOp{
		Op: op, timerID: timerID{m.Queue, key}, Partition: m.Partition,
		DelayMs: m.delayMs, Txn: m.TransactionID, Headers: m.Headers, Data: m.Payload,
	}, nil
}

func (q Queue[T]) newTimer(from origin, key string, data T, when Timing, options []MessageOption) (timerOp, error) {
	message, err := q.newMessage(from, data, options)
	if err != nil {
		return timerOp{}, err
	}
	if message.delayMs != nil {
		return timerOp{}, errors.New("queen: a timer takes its delay from Timing, not from the option Delay")
	}
	timer, err := message.timer("schedule", key)
	every, everyErr := toUnitsOrZero("Timing.Every", when.Every, time.Millisecond)
	delay, delayErr := delayMillis("Timing.Delay", when.Delay)
	timer.timerRule, timer.DelayMs = timerRule{every, when.Cron, when.TimeZone}, delay
	timer.Until, timer.Count, timer.CatchUp = formatTime(when.Until), when.Count, when.CatchUp
	if every != 0 || when.Cron != "" {
		timer.Op = "ensure"
		if when.Delay == 0 {
			timer.DelayMs = nil
		}
	}
	return timer, cmp.Or(err, everyErr, delayErr, strictjson.CheckStrings(key, when.Cron, when.TimeZone, when.CatchUp))
}

// Schedule sets the timer with this key, which pushes data when it fires. It replaces an existing
// timer, but a recurring one keeps its next run if its rule is unchanged.
func (q Queue[T]) Schedule(ctx context.Context, client *Client, key string, data T, when Timing, options ...MessageOption) error {
	timer, err := q.newTimer(origin{ctx, client, defaultPartition}, key, data, when, options)
	if err != nil {
		return err
	}
	if err := client.createQueues(ctx, client, q.def); err != nil {
		return err
	}
	_, err = operate[timerResult](ctx, queueSender{client, q.def}, "timers", newID(), timer)
	return err
}

// CancelTimer removes a timer, and reports whether it was pending.
func (q Queue[T]) CancelTimer(ctx context.Context, client *Client, key string) (bool, error) {
	results, err := operate[timerResult](ctx, client, "timers", newID(), timerOp{Op: "cancel", timerID: timerID{q.def.name, key}})
	return err == nil && results[0].Status == "cancelled", err
}

// A Timer is a pending timer.
type Timer[T any] struct {
	Partition string
	DeliverAt time.Time
	Headers   map[string]string
	Data      T
}

// Timer reads a pending timer, or returns [ErrNotFound].
func (q Queue[T]) Timer(ctx context.Context, client *Client, key string) (Timer[T], error) {
	type stored struct {
		Timer[json.RawMessage]
		Found   *bool
		Payload []byte
	}
	row, err := fetch(ctx, client, &request{method: "GET", path: route("timers", q.def.name, key)},
		func(row *stored) bool { return row.Found != nil })
	if err != nil {
		return Timer[T]{}, err
	}
	if !*row.Found {
		return Timer[T]{}, fmt.Errorf("%w: timer %q", ErrNotFound, key)
	}
	data, err := q.Decode(row.Payload)
	return Timer[T]{row.Partition, row.DeliverAt, row.Headers, data}, err
}
