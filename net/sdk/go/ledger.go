package queen

import (
	"context"
	"encoding/json"
	"sync"
	"time"
)

// A finishedStep waits for its commit.
type finishedStep struct {
	message *rawMessage
	outcome
	effects     effects
	compensates bool // the effects are those of the dead-letter hook
}

func handBack(message *rawMessage, delay time.Duration) *finishedStep {
	return &finishedStep{message: message, outcome: outcome{status: ackRetry, delay: delay}}
}

// endsBatch reports whether the next handler must wait for this step's commit.
func (s *finishedStep) endsBatch() bool {
	for _, write := range s.effects.keys {
		if write.bounded() {
			return true
		}
	}
	return s.status != ackCompleted
}

// A ledger is one partition's view of the keys. It holds the committed value of every key that a
// step has read, and each commit that touches such a key is conditional on its version. Loads and
// commits exclude each other, so those values with the pending writes are what the next step must see.
//
// Handlers call value and load. Everything else belongs to the partition's goroutine, which may
// read pending without the mutex.
type ledger struct {
	reader *reader
	// network is held during a load or a commit.
	network semaphore
	// hasAllKeys is set in a unit test, where a key that is not stored is absent.
	hasAllKeys bool

	mu      sync.Mutex
	stored  map[keyID]storedKey
	ahead   readAhead
	pending []*finishedStep
}

func (l *ledger) value(id keyID) (value json.RawMessage, cached bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	stored, cached := l.stored[id]
	if !cached && !l.hasAllKeys {
		if stored, cached = l.ahead.take(id, time.Now()); !cached {
			return nil, false, nil
		}
		l.stored[id] = stored
	}
	value = stored.Value
	for _, step := range l.pending {
		if value, err = step.effects.keys[id].applyTo(value); err != nil {
			break
		}
	}
	return value, true, err
}

func (l *ledger) load(ctx context.Context, id keyID, message *rawMessage) error {
	if err := l.network.acquire(ctx); err != nil {
		return err
	}
	defer l.network.release()
	l.mu.Lock()
	ids := append([]keyID{id}, l.ahead.predict(id, message)...)
	l.mu.Unlock()
	rows, err := l.reader.read(ctx, ids)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	// A key that a concurrent load has added keeps its value, which the handler has seen.
	if _, cached := l.stored[id]; !cached {
		l.stored[id] = rows[id]
	}
	for _, predicted := range ids[1:] {
		if row, wasRead := rows[predicted]; wasRead {
			l.ahead.markers.put(predicted, row.Version, time.Now())
		}
	}
	return nil
}

func (l *ledger) version(id keyID) (version int64, wasRead bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	stored, wasRead := l.stored[id]
	return stored.Version, wasRead
}

func (l *ledger) setPending(steps []*finishedStep) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending = steps
}

// advance moves the writes of a committed plan from the pending steps to the stored values.
func (l *ledger) advance(plan *commitPlan, result *verdict) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending = l.pending[len(plan.steps):]
	for i, op := range plan.body.KV[:plan.keyOps] {
		if _, wasRead := l.stored[op.keyID]; !wasRead {
			continue
		}
		switch op.Op {
		case "put":
			l.stored[op.keyID] = storedKey{op.Value, result.Results[i].Version}
		case "incr":
			l.stored[op.keyID] = result.Results[i]
		case "delete":
			l.stored[op.keyID] = storedKey{}
		}
	}
}

// invalidate drops all values, and ends reading ahead. No step may be pending.
func (l *ledger) invalidate() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.stored)
	l.ahead = readAhead{markers: new(markerCache)}
}
