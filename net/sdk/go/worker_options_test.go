package queen_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"queen"
	"queen/queentest"
)

func TestWorkerOptionsAreSentWithItsPop(t *testing.T) {
	for query, options := range map[string][]queen.WorkerOption{
		"batch=400&conflation=false&consumerGroup=g&leaseSeconds=30&partitions=8&perPartition=50&timeout=30000&wait=false&where=none": nil,
		"batch=7&conflation=false&consumerGroup=g&leaseSeconds=60&onceField=id&partitions=3&subscriptionMode=new&timeout=30000&wait=false&where=w": {
			queen.Batch(7), queen.Concurrency(3), queen.Lease(time.Minute), queen.OnceField("id"), queen.FromNew(), queen.Where("w"),
		},
		"batch=1000&conflation=false&consumerGroup=g&leaseSeconds=30&partitions=64&perPartition=50&subscriptionFrom=1970-01-01T00%3A00%3A01.000Z&timeout=30000&wait=false&where=none": {
			queen.Concurrency(65), queen.FromTime(time.Unix(1, 0)),
		},
	} {
		c, sent := recorder(t, `{"options":{}}`)
		worker := newWorker(c, succeed, options...)
		equal(t, worker.Health().State, "starting")
		contains(t, worker.Run(t.Context()), "recorded")
		equal(t, []any{worker.Health().State, worker.Health().Healthy}, []any{"stopped", false})
		sent("POST configure", `{"queue":"input","mode":"define","options":{"retryLimit":1}}`)
		sent("GET pop/queue/input?"+query, "")
	}
}

func TestEventsSpansHealthAndTheHookFollowEachOutcome(t *testing.T) {
	tracer, events := fixedTracer{outcomes: make(chan string, 100)}, make(chan queen.Event, 100)
	b := start(t, queentest.ClientOptions(queen.Tracing(tracer)))
	state := queen.State[int]{Namespace: "sums", TTL: time.Hour, Initial: 10}
	worker := queen.NewStatefulWorker(b.Client, input, "g", state, func(ctx context.Context, m queen.Message[int], _ *queen.Step, sum *int) error {
		if *sum += m.Data; m.Data == 2 {
			return errors.New("two")
		}
		_, direct := output.Push(ctx, b.Client, "direct")
		_, lock := b.Client.TryLock(ctx, "lock", time.Hour)
		if ctx.Value(spanKey{}) != m.ID || direct == nil || lock == nil || output.Configure(ctx, b.Client) == nil {
			t.Error("the handler lacks its span, or could write outside its step")
		}
		return errorOf(output.Push(queen.Outside(ctx), b.Client, "outside"))
	}, queen.Lease(time.Hour), queen.Concurrency(2), queen.Backoff(10*time.Minute, time.Hour),
		queen.OnEvent(func(event queen.Event) { events <- event; panic("the worker must survive this") }),
		queen.OnDeadLetterWithState(func(_ context.Context, m queen.Message[raw], cause error, step *queen.Step, sum *int) error {
			*sum += 100
			return output.Stage(step, fmt.Sprintf("%s failed: %v", m.Data, cause))
		}))
	pushJSON(b, "input", "1", "2")
	b.Run(worker)
	b.Advance(11 * time.Minute)
	equal(t, len(events), 3)
	for _, want := range []string{"committed <nil>", "retried two", "dead_lettered two"} {
		event := <-events
		equal(t, []string{fmt.Sprint(event.Kind, " ", event.Err), <-tracer.outcomes}, []string{want, want})
		equal(t, event.Delay >= 8*time.Minute, event.Kind == queen.EventRetried)
	}
	equal(t, worker.Health(), queen.Health{Healthy: true, State: "running", Connected: true, Slots: 2, Committed: 1, Retried: 1, DeadLettered: 1})
	equal(t, slices.Sorted(slices.Values(queentest.Payloads(b, queen.DefineQueue[string]("output")))), []string{"2 failed: two", "outside"})
	equal(t, queentest.Value[int](b, "sums", "Default"), 111)
	b.Advance(2 * time.Hour)
	is(t, errorOf(b.Client.Get(t.Context(), "sums", "Default", new(int))), queen.ErrNotFound)
}
