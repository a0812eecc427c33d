package queen

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"queen/internal/bridge"
)

// engine returns the engine of a worker that has not started to poll.
func (s *script) engine(t *testing.T, options ...WorkerOption) *engine {
	worker := NewWorker(s.client, DefineQueue[int]("q"), "g", func(context.Context, Message[int], *Step) error { return nil }, options...)
	e := newEngine(t.Context(), s.client, &worker.config)
	e.queue.Store(&queueSettings{RetryLimit: 3})
	t.Cleanup(e.halt)
	return e
}

// pendingRun returns a partition of three messages with these uncommitted steps, and their plan.
func pendingRun(e *engine, steps ...finishedStep) (*partitionRun, *commitPlan) {
	p := newPartitionRun(e, []*rawMessage{{}, {}, {}}, new(markerCache))
	for i := range steps {
		steps[i].message = p.messages[i]
		p.ledger.pending = append(p.ledger.pending, &steps[i])
	}
	return p, planner{p.ledger.version, p.contention.checksClaim}.plan(p.ledger.pending)
}

func stepWith(status ackStatus, writes bool) finishedStep {
	step := finishedStep{outcome: outcome{status: status}}
	if writes {
		step.effects.addWrite(kvOp{Op: "put", keyID: keyID{"n", "k"}, Value: json.RawMessage("1")})
	}
	return step
}

func TestAPartitionReactsToEachResultOfACommit(t *testing.T) {
	s, cause := newScript(t), errors.New("refused")
	done, writes, retry := stepWith(ackCompleted, false), stepWith(ackCompleted, true), stepWith(ackRetry, false)
	compensation, lost := stepWith(ackDeadLetter, false), new(Lock)
	compensation.compensates, lost.requests = true, make(semaphore, 1)
	lost.tenure, lost.end = context.WithCancelCause(t.Context())
	lost.end(nil)
	hook := OnDeadLetter(func(context.Context, rawMessage, error, *Step) error { return nil })
	type steps = []finishedStep
	for i, c := range []struct {
		steps  steps
		result commitResult
		option WorkerOption
		want   string
	}{
		{steps{done}, leaseLost{cause}, nil, "completed ended lost=3"},
		{steps{done}, conflict{id: keyID{"n", "k"}}, nil, "singly wanted"},
		{steps{done, done}, rejected{cause}, nil, "completed completed singly"},
		{steps{done, done}, noSpace{&verdict{}}, nil, "completed completed singly"},
		{steps{done}, rejected{cause}, nil, "failed singly"},
		{steps{done}, rejected{uncommittable{cause}}, nil, "dlq singly"},
		{steps{done}, rejected{cause}, hook, "singly rejection"},
		{steps{retry}, rejected{cause}, nil, "retry singly ended lost=3"},
		{steps{compensation}, rejected{cause}, hook, "retry singly"},
		{steps{stepWith(ackDeadLetter, true)}, rejected{cause}, hook, "dlq singly"},
		{steps{done}, guardFailed{lock: lost}, nil, "failed singly"},
		{steps{writes}, scopeDenied{cause}, nil, "retry fatal"},
		{steps{done, done}, uncertain{}, nil, "retry"},
		{steps{retry}, uncertain{}, nil, "retry ended lost=3"},
	} {
		if c.option == nil {
			c.option = Batch(3)
		}
		e := s.engine(t, c.option)
		p, plan := pendingRun(e, c.steps...)
		p.apply(plan, c.result)
		var got []string
		for _, step := range p.ledger.pending {
			got = append(got, string(step.status))
		}
		note := func(holds bool, name string) {
			if holds {
				got = append(got, name)
			}
		}
		note(p.singly, "singly")
		note(p.ended && p.ctx.Err() != nil, "ended")
		note(len(p.contention.wanted) > 0, "wanted")
		note(p.rejection != nil, "rejection")
		note(e.fatal.Load() != nil && e.stopping.Err() != nil, "fatal")
		note(e.monitor.totals[EventLeaseLost] > 0, fmt.Sprint("lost=", e.monitor.totals[EventLeaseLost]))
		prints(t, fmt.Sprint(i, got), fmt.Sprintf("%d [%s]", i, c.want))
	}
	prints(t, s.sent(), "[]")
}

func TestAPartitionSendsNoCommitThatMustFail(t *testing.T) {
	s := newScript(t)
	p, plan := pendingRun(s.engine(t), stepWith(ackCompleted, true))
	s.client.turns.request([]keyID{{"n", "k"}})
	prints(t, p.commit(plan) == conflict{id: keyID{"n", "k"}}, "true")
	p.cancel(ErrLeaseLost)
	prints(t, p.commit(plan) == leaseLost{errNotRenewed}, "true")
	prints(t, p.produce(p.messages[0]).status, "retry")
	p.onNoSpace(plan, nil)
	prints(t, []any{p.ledger.pending[0].status, p.generation}, "[retry 1]")
	plan.bytes = maxCommitBytes + 1
	result, _ := p.engine.committer.commit(plan, false).(rejected)
	_, hopeless := as[uncommittable](result.err)
	prints(t, []any{hopeless, s.sent()}, "[true []]")
}

func TestTheHookDecidesHowAFinalFailureEnds(t *testing.T) {
	final, read := NonRetryable(errors.New("final")), keyID{"n", "read"}
	for _, c := range []struct {
		cause, result error
		want          string
	}{
		{final, nil, "[1 dlq true 2 true] final"}, {final, NonRetryable(errors.New("declined")), "[1 dlq false 2 false] final"},
		{final, errors.New("broken"), "[1 retry false 0 false] queen: OnDeadLetter failed: broken"},
		{errors.New("first"), nil, "[0 failed false 1 false] first"}, {NonRetryable(bridge.ErrInboxConflict), nil, "[0 dlq false 1 false] inbox conflict"},
	} {
		calls, reads := 0, effects{}
		e := newScript(t, `{"options":{"retryLimit":3}}`).engine(t, OnDeadLetter(func(_ context.Context, _ rawMessage, _ error, step *Step) error {
			calls++
			step.Delete("n", "written")
			return c.result
		}))
		p, _ := pendingRun(e, stepWith(ackCompleted, false))
		reads.addRead(read)
		step := p.runner.fail(p.messages[0], c.cause, reads)
		includes(t, fmt.Sprint([]any{calls, step.status, step.compensates, len(step.effects.keys), step.effects.keys[keyID{"n", "written"}] != nil}, step.err), c.want)
	}
}

func TestACommitIsClassifiedByItsResponses(t *testing.T) {
	rollback := func(reason string) string { return `{"results":[{"reason":"` + reason + `"}]}` }
	success, denied, large := `{"results":[{"success":true}]}`, refusal(403, "scope_denied"), refusal(413, "too_large")
	for _, c := range []struct {
		responses []string
		want      string
	}{
		{[]string{success}, "committed false"}, {[]string{large, success}, "committed false"},
		{[]string{large, large}, "rejected false"}, {[]string{refusal(400, "bad"), refusal(400, "bad")}, "rejected false"},
		{[]string{denied, denied}, "scopeDenied false"}, {[]string{denied, refusal(403, "forbidden")}, "leaseLost true"},
		{[]string{refusal(401, "unauthorized")}, "leaseLost true"}, {[]string{rollback("rejected_ack")}, "leaseLost false"},
		{[]string{rollback("storage_full")}, "noSpace false"}, {[]string{rollback("retry"), rollback("retry"), success}, "committed false"},
		{[]string{rollback("retry"), rollback("queue_full")}, "uncertain false"}, {[]string{rollback("retry"), denied}, "uncertain false"},
	} {
		s := newScript(t, c.responses...)
		e := s.engine(t)
		_, plan := pendingRun(e, stepWith(ackCompleted, false))
		result := e.committer.commit(plan, false)
		prints(t, fmt.Sprintf("%T %v", result, e.fatal.Load() != nil), "queen."+c.want)
		prints(t, []any{len(s.sent()), s.sent()[0] == s.sent()[len(s.sent())-1]}, fmt.Sprint([]any{len(c.responses), true}))
	}
}

func TestAPlanNamesItsLastAcksAndLocatesAFailedGuard(t *testing.T) {
	e, lock := newScript(t).engine(t), new(Lock)
	lock.hold(lockGrant{Token: 7}, time.Now())
	first := stepWith(ackCompleted, true)
	first.effects.addGuard(lock)
	first.effects.pushes = []outgoing{{Partition: new(string)}, {Partition: new(string)}}
	first.effects.addTimer(timerOp{Data: json.RawMessage("123")})
	_, plan := pendingRun(e, first, first, stepWith(ackFailed, false))
	prints(t, []int{len(plan.body.Operations), plan.firstKV, plan.keyOps, len(plan.body.KV), plan.bytes}, "[3 6 1 3 260]")
	for i, want := range []string{"rejected", "conflict", "guardFailed", "conflict", "rejected"} {
		prints(t, fmt.Sprintf("%T", plan.classify(&verdict{Reason: "kv_precondition", FailedIndex: 5 + i})), "queen."+want)
	}
	large := stepWith(ackCompleted, false)
	for i := range 60 {
		large.effects.addWrite(kvOp{Op: "put", keyID: keyID{"n", fmt.Sprint(i)}})
	}
	_, plan = pendingRun(e, large)
	prints(t, []int{len(plan.body.KV), len(plan.claimChecks)}, "[64 4]")
	prints(t, large.endsBatch(), "false")
	large.effects.addWrite(kvOp{Op: "incr", Max: new(int64)})
	prints(t, large.endsBatch(), "true")
}

func TestTheLedgerAppliesPendingAndCommittedWrites(t *testing.T) {
	id := keyID{"n", "k"}
	for op, want := range map[string]string{"put": "5 5 8", "incr": "3 9 8", "delete": "  0"} {
		step := stepWith(ackCompleted, false)
		write := kvOp{Op: op, keyID: id, Delta: pointer[int64](2)}
		if op == "put" {
			write.Value = json.RawMessage("5")
		}
		step.effects.addWrite(write)
		l := ledger{stored: map[keyID]storedKey{id: {json.RawMessage("1"), 7}}, pending: []*finishedStep{&step}}
		pending, _, _ := l.value(id)
		plan := &commitPlan{steps: l.pending, keyOps: 2, body: transactionBody{KV: []kvOp{{Op: "put"}, write}}}
		l.advance(plan, &verdict{Results: []storedKey{{}, {json.RawMessage("9"), 8}}})
		stored, _, _ := l.value(id)
		prints(t, fmt.Sprintf("%s %s %d", string(pending), string(stored), l.stored[id].Version), want)
		prints(t, []int{len(l.stored), len(l.pending)}, "[1 0]")
		l.invalidate()
		_, cached, _ := l.value(id)
		prints(t, cached, "false")
	}
}

func TestARenewalCancelsThePartitionsThatItDoesNotCover(t *testing.T) {
	for response, want := range map[string]string{
		`{"success":true,"partitionIds":["a"]}`:  "[true false true]",
		`{"success":false,"partitionIds":["a"]}`: "[false true true]",
	} {
		s := newScript(t, response)
		l := &lease{engine: s.engine(t, Lease(time.Hour)), length: time.Hour, renewedAt: time.Now()}
		for _, id := range []string{"a", "b"} {
			l.runs = append(l.runs, newPartitionRun(l.engine, []*rawMessage{{Delivery: Delivery{PartitionID: id, LeaseID: "l"}}}, nil))
		}
		prints(t, []bool{l.renew(t.Context()), context.Cause(l.runs[0].ctx) == ErrLeaseLost, context.Cause(l.runs[1].ctx) == ErrLeaseLost}, want)
		prints(t, s.sent(), `[POST lease/l/extend {"seconds":3600}]`)
	}
	s, r := newScript(t, "{}"), &request{method: "GET", path: "/x", result: new(any)}
	renewalSender{s.client, 40 * time.Second}.send(t.Context(), r)
	prints(t, r.timeout, "24s")
}

func TestAPopAsksOnlyForFreeSlots(t *testing.T) {
	s := newScript(t)
	for _, c := range []struct{ batch, partitions, reserved, openPops, want int }{
		{100, 0, 0, 0, 64}, {4, 0, 0, 0, 4}, {4, 90, 6, 1, 4}, {4, 90, 7, 1, 0}, {4, 90, 7, 0, 3},
	} {
		p := &s.engine(t, Concurrency(100), Batch(c.batch)).poller
		p.partitions, p.reserved, p.openPops = c.partitions, c.reserved, c.openPops
		prints(t, p.slotsToFill(), fmt.Sprint(c.want))
	}
	e := s.engine(t, Concurrency(8))
	e.poller.partitions = 10
	prints(t, e.poller.reserveFreed(2) == nil, "true")
	next := e.poller.reserveFreed(5)
	prints(t, []any{next.slots, next.pop["queue"], e.poller.reserved}, "[3 q 3]")
	e.poller.deliver(next, &batch{})
	prints(t, []any{e.poller.reserved, e.poller.batches, e.poller.subscribed, e.gatherer.active}, "[0 0 false 8]")
	e.stop()
	prints(t, e.poller.reserveFreed(5) == nil, "true")
}

func TestAWorkerWarnsAboutRiskyQueueSettings(t *testing.T) {
	for _, c := range []struct {
		option WorkerOption
		queue  queueSettings
		want   string
	}{
		{Batch(1), queueSettings{DeliveryLimit: 1, DeadLetterQueue: true}, ""}, {RetryForever(), queueSettings{DLQAfterMaxRetries: true}, ""},
		{Batch(1), queueSettings{DeadLetterQueue: true}, ""}, {RetryForever(), queueSettings{}, "keeps no dead letters"},
		{RetryForever(), queueSettings{DeliveryLimit: 1, DeadLetterQueue: true}, "despite RetryForever"},
	} {
		s := newScript(t)
		e := s.engine(t, c.option)
		e.queue.Store(&c.queue)
		e.warnAboutQueue()
		includes(t, &s.logged, c.want)
		prints(t, strings.Count(s.logged.String(), "\n"), fmt.Sprint(min(1, len(c.want))))
	}
}

func TestEventsWithoutACallbackAreLogged(t *testing.T) {
	s := newScript(t, "{}")
	e, message := s.engine(t), &rawMessage{Delivery: Delivery{ID: "m", Partition: "p", Group: "g"}}
	e.monitor.emit(Event{Kind: EventCommitted, Message: message})
	e.session.record(nil)
	prints(t, &s.logged, "")
	e.monitor.emit(Event{Kind: EventRetried, Message: message, Delay: time.Second})
	e.session.record(errSilent)
	e.session.record(errSilent)
	prints(t, e.session.hadOutageSince(time.Now().Add(time.Hour)), "true")
	e.session.record(nil)
	prints(t, []bool{e.session.hadOutageSince(time.Now().Add(-time.Hour)), e.session.hadOutageSince(time.Now())}, "[true false]")
	includes(t, &s.logged, "will be retried", "queue=q group=g", "partition=p message=m delay=1s", "connection lost", "connection restored")
	prints(t, strings.Count(s.logged.String(), "\n"), "3")
	e.session.recordStack(&message.Delivery, errSilent)
	prints(t, s.sent(), "[]")
}

func TestStateIsValidatedAndAMissingMemberIsExplained(t *testing.T) {
	type counts struct{ A, B int }
	for text, state := range map[string]State[counts]{
		"must match": {Namespace: strings.Repeat("n", 65), Forever: true}, "exactly one": {Namespace: "n"},
		"one of TTL": {Namespace: "n", Forever: true, TTL: time.Hour}, "State.TTL is": {Namespace: "n", TTL: 30},
		"<nil>": {Namespace: strings.Repeat("n", 64), Forever: true},
	} {
		includes(t, second(state.bind()), text)
	}
	binding, _ := State[counts]{Namespace: "n", Forever: true}.bind()
	failure := errors.New("failed")
	includes(t, binding.explain([]byte(`{}`), failure), `lacks ["A" "B"]`)
	prints(t, []any{binding.expiry.Forever, binding.explain([]byte(`{"a":1,"B":1}`), failure), binding.explain([]byte(`{}`), NonRetryable(failure))}, "[true failed failed]")
	binding.migrate = func(json.RawMessage) (json.RawMessage, error) { return nil, failure }
	prints(t, binding.explain([]byte(`{}`), failure), "failed")
	for length, want := range map[int]string{maxKeyBytes: ": failed", maxKeyBytes + 1: "at most 512 bytes"} {
		step := newDetachedStep(t.Context(), Delivery{Partition: strings.Repeat("p", length)}).(detachedStep)
		step.Seed(step.step.stateID.Namespace, step.step.stateID.Key, []byte("{}"))
		includes(t, binding.use(t.Context(), step.step, func(*counts) error { return nil }), want)
	}
}

func TestAStepOfTheHookHasItsOwnIdentity(t *testing.T) {
	step := &Step{from: origin{ctx: t.Context()}, message: &rawMessage{Delivery: Delivery{TransactionID: "t", TraceID: "trace"}, Data: []byte("1")}}
	suffixes := []string{step.hookSuffix()}
	step.compensates = true
	suffixes = append(suffixes, step.hookSuffix())
	step.message.ReplayOf.MessageID = "m"
	prints(t, append(suffixes, step.hookSuffix()), "[ :dead-letter :dead-letter:t]")
	for _, trace := range []string{"", "own"} {
		step.stageMessage(definition{}, outgoing{Partition: new(string), TraceID: trace})
	}
	prints(t, []any{step.effects.pushes[0].TraceID, step.effects.pushes[1].TraceID, step.hasJobName.Load()}, "[trace own false]")
	step.stageMessage(definition{}, outgoing{Partition: new(string), delayMs: new(int64)})
	step.stageTimer(definition{}, timerOp{})
	prints(t, []any{step.hasJobName.Load(), len(step.effects.targets)}, "[true 4]")
	includes(t, step.DeleteState(), "NewStatefulWorker")
	includes(t, second((&Step{openMarks: 1}).finish(nil)), "Once was running")
}

func TestAStepOfAnUnorderedQueueUsesItsProducersPartitionAndCreatesItsTargets(t *testing.T) {
	for response, want := range map[string]string{`{"options":{}}`: "[1 false false]", refusal(400, "bad"): "[0 true false]"} {
		s := newScript(t, response)
		e := s.engine(t)
		e.queue.Store(&queueSettings{Unordered: true})
		p, _ := pendingRun(e, stepWith(ackCompleted, false))
		result := p.runner.execute(&rawMessage{Delivery: Delivery{Partition: "p/t", TransactionID: "t"}}, func(_ context.Context, step *Step) error {
			prints(t, step.from.partition, "p")
			return DefineQueue[int]("out", RetryLimit(1)).Stage(step, 1)
		}, false)
		prints(t, []any{len(result.effects.pushes), result.err != nil, result.cancelled}, want)
		includes(t, s.sent(), `"queue":"out"`)
	}
}

func TestAMessageIsHandedBackIfItsHandlerOrHookCannotRun(t *testing.T) {
	for _, response := range []string{`{"options":{}}`, refusal(403, "forbidden")} {
		var p *partitionRun
		hold := make(chan struct{})
		e := newScript(t, response).engine(t, OnDeadLetter(func(context.Context, rawMessage, error, *Step) error {
			p.cancel(ErrShutdown)
			<-hold
			return nil
		}))
		p, _ = pendingRun(e, stepWith(ackCompleted, false))
		step := p.runner.fail(p.messages[0], errSilent, effects{})
		close(hold)
		prints(t, []any{step.status, step.err, e.fatal.Load() != nil == (p.ctx.Err() == nil)}, "[retry <nil> true]")
	}
	p, _ := pendingRun(newScript(t).engine(t), stepWith(ackCompleted, false))
	p.rejection = errSilent
	prints(t, []any{p.produce(p.messages[0]).err == errSilent, p.rejection}, "[true <nil>]")
	p.suspect = true
	prints(t, p.produce(p.messages[0]).status, "retry")
}

func TestAPopsStateAndMarkersSpareTheHandlerItsReads(t *testing.T) {
	s, seen := newScript(t, `{"results":[{"success":true,"results":[{},{}]}]}`), make(chan string, 1)
	worker := NewStatefulWorker(s.client, DefineQueue[int]("q"), "g", State[int]{Namespace: "n", Forever: true},
		func(ctx context.Context, _ Message[int], step *Step, state *int) error {
			first, err := step.Once(ctx, "fact", time.Hour)
			seen <- fmt.Sprint(*state, first, err)
			return nil
		}, Lease(time.Hour))
	e := newEngine(t.Context(), s.client, &worker.config)
	defer e.halt()
	e.queue.Store(&queueSettings{})
	var leased batch
	prints(t, json.Unmarshal([]byte(`{"messages":[{"partition":"p","partitionId":"1","consumerGroup":"g","data":1}],
		"state":[{"partitionId":"1","found":true,"value":5,"version":7}],"markers":[{"key":"fact","version":8}]}`), &leased), "<nil>")
	began := time.Now()
	e.poller.deliver(&reservation{untrack: func() {}}, &leased)
	e.poller.work.Wait()
	isFresh, observed := time.Since(began) < maxMarkerAge, <-seen
	prints(t, strings.HasPrefix(observed, "5 "), "true")
	if isFresh { // An older marker is read again.
		prints(t, observed, "5 false <nil>")
		includes(t, s.sent()[0], "POST steps", `"expect":7`, `"expect":8`)
	}
	prints(t, strings.Contains(fmt.Sprint(s.sent()), `"keys":["p"]`), "false")
}

func TestAClaimIsRetriedReleasedOrDisabled(t *testing.T) {
	const granted = `{"results":[{"op":"put","version":7}]}`
	for _, c := range []struct {
		responses  []string
		want, text string
	}{
		{[]string{`{"kvReason":"exists"}`, granted, granted}, "3", `"op":"delete","ns":"queen-claims","key":"n/k","expect":7`},
		{[]string{refusal(400, "bad")}, "1", "could not claim a key"},
	} {
		s := newScript(t, c.responses...)
		p, _ := pendingRun(s.engine(t), stepWith(ackCompleted, false))
		for range 2 {
			p.contention.recordConflict(conflict{id: keyID{"n", "k"}})
			prints(t, s.sent(), "[]")
			p.contention.acquire(t.Context())
			p.contention.release()
		}
		prints(t, len(s.sent()), c.want)
		includes(t, []any{s.sent(), &s.logged}, c.text, `"ttlSeconds":5`)
	}
}

func TestAWorkersBackoffReplacesTheQueues(t *testing.T) {
	s, queue := newScript(t), &queueSettings{RetryDelay: 7, RetryDelayMax: 9}
	own := Backoff(maxRetryDelay, maxRetryDelay)
	prints(t, own(new(workerConfig)), "<nil>")
	delays, ofQueue := s.engine(t).failures.backoff(queue)
	prints(t, []any{delays.initial, delays.limit, ofQueue}, "[7ms 9ms true]")
	delays, ofQueue = s.engine(t, own).failures.backoff(queue)
	prints(t, []any{delays.initial, ofQueue}, "[168h0m0s false]")
}

func TestTheOrderOfURLsDoesNotChangeAPartitionsKey(t *testing.T) {
	keyOf := func(urls ...string) partitionKey {
		client, err := NewClient(urls)
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		worker := NewWorker(client, DefineQueue[int]("q"), "g", func(context.Context, Message[int], *Step) error { return nil })
		return (&engine{client: client, config: &worker.config}).partitionKey(&rawMessage{})
	}
	const first, second = "http://127.0.0.1:1", "http://127.0.0.1:2"
	if keyOf(first, second) != keyOf(second, first) || keyOf(first) == keyOf(second) {
		t.Error("the key does not identify the set of URLs")
	}
}
