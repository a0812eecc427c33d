package queentest

import (
	"encoding/json"
	"testing"
	"time"

	"queen"
	"queen/internal/identity"
	"queen/internal/strictjson"
	"queen/internal/testhook"
)

// A Recorder has a step for calling a handler directly, without a broker. It does not check the
// broker's limits.
type Recorder struct {
	Step *queen.Step

	t        testing.TB
	detached testhook.Step
}

// NewRecorder returns a step for a message. Keys that were not seeded are absent.
func NewRecorder(t testing.TB, message queen.Delivery) *Recorder {
	detached := testhook.NewStep(t.Context(), message)
	return &Recorder{detached.Step().(*queen.Step), t, detached}
}

// Seed stores a key. Call it before the handler.
func (r *Recorder) Seed(namespace, key string, value any) {
	r.t.Helper()
	text, err := strictjson.Marshal(value)
	if err != nil {
		r.t.Fatalf("queentest: the value of %s/%s: %v", namespace, key, err)
	}
	r.detached.Seed(namespace, key, text)
}

// Mark makes [queen.Step.Once] return false for a fact. Call it before the handler.
func (r *Recorder) Mark(fact string) { r.detached.Mark(fact) }

// Effects are what a step would commit.
type Effects struct {
	// Messages has the pushes in their order, and then the timers by queue and key.
	Messages []Staged
	// Keys has the new values by "<namespace>/<key>", and nil for a deletion.
	Keys         map[string]json.RawMessage
	DeletesState bool
}

// Staged is a push, or with a TimerKey a timer or delayed push. A cancelled timer has no Data.
type Staged struct {
	Queue, Partition string
	Data             json.RawMessage
	Headers          map[string]string
	TimerKey         string
	Delay, Every     time.Duration
	Cron             string
}

// Finish ends the step with the handler's result, as a worker does. A step that fails has no effects.
func (r *Recorder) Finish(result error) (Effects, error) {
	staged, err := r.detached.Finish(result)
	effects := Effects{Keys: staged.Keys, DeletesState: staged.DeletesState}
	for _, message := range staged.Messages {
		// Tests compare the headers that the handler has set.
		delete(message.Headers, identity.Header)
		if len(message.Headers) == 0 {
			message.Headers = nil
		}
		effects.Messages = append(effects.Messages, Staged(message))
	}
	return effects, err
}
