package queentest

import (
	"testing"
	"time"

	"queen"
)

type logCounter struct {
	testing.TB
	lines int
}

func (c *logCounter) Logf(string, ...any) { c.lines++ }

func TestEmptyPayloadsWarnOnceRetentionMayHaveApplied(t *testing.T) {
	counter := &logCounter{TB: t}
	broker := Start(counter)
	broker.do("POST", "configure", map[string]any{"queue": "jobs", "options": map[string]any{"unordered": true}}, &struct{}{})
	for expected := range 2 {
		if Payloads(broker, queen.DefineQueue[int]("jobs")); counter.lines != expected {
			t.Fatalf("got %d warnings, want %d", counter.lines, expected)
		}
		broker.Advance(time.Hour)
	}
}
