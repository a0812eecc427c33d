package queen

import (
	"encoding/json"
	"log/slog"
	"runtime/debug"
	"sync"
	"time"
)

// An EventKind says what an [Event] reports.
type EventKind string

// By default all kinds but EventCommitted are logged.
const (
	EventCommitted    EventKind = "committed"
	EventRetried      EventKind = "retried"
	EventDeadLettered EventKind = "dead_lettered"
	// EventLeaseLost means that the message will be delivered again, unless it was cancelled.
	EventLeaseLost EventKind = "lease_lost"
	// EventQueueFull means that a step keeps its lease, and commits when its queue or the disk has space.
	EventQueueFull EventKind = "queue_full"
	// EventConnection has an Err at the start of an outage, and none at its end.
	EventConnection EventKind = "connection"
)

// An Event is what a worker reports to [OnEvent].
type Event struct {
	Kind EventKind
	// Message is nil for EventConnection. It must not be changed.
	Message *Message[json.RawMessage]
	Err     error
	// Delay is the time until a retry.
	Delay time.Duration
}

// Health is a snapshot of a worker, for a liveness probe or metrics.
type Health struct {
	// Healthy means that the worker runs, reaches the broker, and has a slot without a stuck handler.
	Healthy bool
	// State is "starting", "running", "stopping" or "stopped".
	State     string
	Connected bool
	// Slots is the worker's concurrency, and Busy counts the occupied ones.
	Slots, Busy int
	// Running counts the handlers in progress, and Stuck those that have outlasted their timeout.
	Running, Stuck int
	OldestHandler  time.Duration
	// These count messages since the start.
	Committed, Retried, DeadLettered, LeasesLost int64
}

// A monitor reports a worker's events, and keeps the counts for its health.
type monitor struct {
	onEvent func(Event)
	log     *slog.Logger

	mu       sync.Mutex
	totals   map[EventKind]int64
	handlers map[*Step]time.Time // when each began
}

func (m *monitor) emit(event Event) {
	m.mu.Lock()
	m.totals[event.Kind]++
	m.mu.Unlock()
	switch {
	case m.onEvent != nil:
		m.protect("OnEvent", func() { m.onEvent(event) })
	case event.Kind == EventCommitted:
	case event.Message != nil:
		m.log.Warn("queen: "+eventTexts[event.Kind], "event", event.Kind, "partition", event.Message.Partition,
			"message", event.Message.ID, "delay", event.Delay, "error", event.Err)
	case isLevelTooLow(event.Err): // The session has logged it.
	case event.Err != nil:
		m.log.Warn("queen: connection lost", "event", event.Kind, "error", event.Err)
	default:
		m.log.Info("queen: connection restored", "event", event.Kind)
	}
}

var eventTexts = map[EventKind]string{
	EventRetried:      "a message will be retried",
	EventDeadLettered: "a message was dead-lettered",
	EventLeaseLost:    "the lease on a message was lost",
	EventQueueFull:    "a step waits for free space",
}

// protect keeps a panic in an application's callback from ending the process.
func (m *monitor) protect(name string, callback func()) {
	defer func() {
		if value := recover(); value != nil {
			m.log.Error("queen: a callback panicked", "callback", name, "panic", value, "stack", string(debug.Stack()))
		}
	}()
	callback()
}

func (m *monitor) handlerStarted(step *Step) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.handlers[step] = time.Now()
}

func (m *monitor) handlerReturned(step *Step) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.handlers, step)
}

func (m *monitor) snapshot(timeout time.Duration) Health {
	m.mu.Lock()
	defer m.mu.Unlock()
	health := Health{
		Running: len(m.handlers), Committed: m.totals[EventCommitted], Retried: m.totals[EventRetried],
		DeadLettered: m.totals[EventDeadLettered], LeasesLost: m.totals[EventLeaseLost],
	}
	for _, startedAt := range m.handlers {
		age := time.Since(startedAt)
		if health.OldestHandler = max(health.OldestHandler, age); age >= timeout {
			health.Stuck++
		}
	}
	return health
}
