package queen

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"
)

func TestAGroupIsEscapedAsInTheOtherSDKs(t *testing.T) {
	if got, want := escape("a b+/é!'()*~%21"), "a%20b%2B%2F%C3%A9!'()*~%2521"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAPlanEndsBeforeALimitOrAnOverflow(t *testing.T) {
	unread := planner{func(keyID) (int64, bool) { return 0, false }, func(keyID) bool { return true }}
	for _, c := range []struct{ keys, delta, want int64 }{{1, 1, 100}, {100, 1, 32}, {1, math.MaxInt64 / 3, 3}, {1, math.MaxInt64, 1}} {
		var steps []*finishedStep
		for i := range int64(100) {
			step := &finishedStep{message: new(rawMessage), outcome: outcomeOf(nil)}
			step.effects.addWrite(kvOp{Op: "incr", keyID: keyID{"ns", fmt.Sprint(i % c.keys)}, Delta: &c.delta})
			steps = append(steps, step)
		}
		if got := len(unread.plan(steps).steps); got != int(c.want) {
			t.Errorf("%+v: the plan has %d steps", c, got)
		}
	}
}

func TestReadsWaitOnlyForHandlersAndCommitsAlsoForRequests(t *testing.T) {
	for _, c := range []struct {
		held, inFlight, active, quiet, age int
		reads, commits                     bool
	}{
		{1, 0, 1, 0, 0, true, true}, {1, 0, 2, 0, 0, false, false}, {1, 0, 2, 3, 3, true, true}, {1, 0, 2, 0, 5, true, false},
		{1, 1, 2, 0, 0, true, false}, {1, 1, 2, 0, 50, true, true}, {32, 32, 64, 0, 0, true, true}, {32, 0, 64, 0, 5, true, true},
	} {
		g := gatherer{reads: make([]*read, c.held), inFlight: c.inFlight, active: c.active, quiet: c.quiet, readAge: c.age, commitAge: c.age}
		reads, _ := g.due()
		g.reads, g.commits = nil, make([]*commit, c.held)
		if _, commits := g.due(); reads != c.reads || commits != c.commits {
			t.Errorf("%+v: got %v and %v", c, reads, commits)
		}
	}
}

func TestRetriesAvoidANodeUntilItsRetryAfterHasPassed(t *testing.T) {
	plan := retryPlan{notBefore: make([]time.Time, 2), attempts: make([]int, 2), maxFailures: 10, onFailure: outageBackoff}
	for _, response := range []*Error{{Status: 503, retryAfter: time.Minute}, {Status: 502}, {Status: 502}} {
		if again := plan.advance(judgeAttempt(response), response.retryAfter, time.Unix(1, 0), jitter); !again || plan.node != 1 {
			t.Fatalf("after %d failures: again = %v, node = %d", plan.failures, again, plan.node)
		}
	}
}

func TestANodeThatRespondsDuringItsCheckIsNotAbandoned(t *testing.T) {
	routes := router{nodes: make([]nodeState, 2), waiting: map[*request]openAttempt{}}
	attempt, unwatch := routes.watch(t.Context(), &request{}, 0)
	defer unwatch()
	routes.recordResponse(0, "", "", time.Unix(11, 0))
	if routes.abandon(0, time.Unix(10, 0)); attempt.Err() != nil {
		t.Fatal("the attempt was cancelled although its node had responded")
	}
	routes.beginSilenceCheck(0, time.Unix(22, 0)) // An overlapping check is not a response.
	if routes.abandon(0, time.Unix(20, 0)); attempt.Err() == nil {
		t.Error("the attempt still waits at a silent node")
	}
}

// prints compares the printed form of a value.
func prints(t *testing.T, got any, want string) {
	t.Helper()
	if text := fmt.Sprint(got); text != want {
		t.Errorf("got %s, want %s", text, want)
	}
}

func TestTheRouterPrefersTheLeaderAndMovesLongPolls(t *testing.T) {
	r, now := router{nodes: make([]nodeState, 3), waiting: map[*request]openAttempt{}}, time.Unix(1000, 0)
	prints(t, r.recordResponse(0, "a", "c", now), "[1 2]")
	prints(t, r.recordResponse(0, "a", "c", now), "[]")
	r.recordHealth(1, false, now)
	r.recordHealth(2, true, now)
	prints(t, r.first(now), "2")
	poll, endPoll := r.watch(t.Context(), &request{popName: "p", wait: time.Second}, 0)
	defer endPoll()
	pop, endPop := r.watch(t.Context(), &request{popName: "p"}, 0)
	defer endPop()
	r.recordResponse(2, "c", "c", now)
	prints(t, []any{r.first(now), poll.Err(), pop.Err()}, "[2 context canceled <nil>]")
	r.recordHealth(2, false, now)
	prints(t, r.first(now), "0")
	prints(t, r.recordResponse(0, "a", "b", now), "[1 2]")
	r.recordResponse(2, "b", "b", now) // A second id reveals a load balancer.
	prints(t, []int{r.first(now), r.first(now.Add(2 * time.Minute))}, "[0 2]")
	r.recordHealth(0, false, now)
	r.recordResponse(1, "", "", now)
	r.recordFullDisk(0)
	prints(t, r.first(now), "1")
	r.recordFullDisk(1)
	prints(t, r.first(now) != 1, "true")
	prints(t, []bool{r.beginSilenceCheck(1, now.Add(time.Second)), r.beginSilenceCheck(1, now.Add(silenceTime)), r.beginSilenceCheck(1, now.Add(silenceTime))}, "[false true false]")
}

func TestMarkersArePredictedFromTheLongestFieldAndUsedOnce(t *testing.T) {
	var messages []*rawMessage
	for _, data := range []string{`{"n":1,"o":{"id":"a1"}}`, `{"n":2,"o":{"id":22}}`, `{}`, `{"o":{"id":"c3"}}`} {
		messages = append(messages, &rawMessage{Data: json.RawMessage(data)})
	}
	ahead, id, now := readAhead{messages, new(markerCache), 0}, markerID("g", "paid:a1!"), time.Unix(1, 0)
	prints(t, ahead.predict(keyID{"n", id.Key}, messages[0]), "[]")
	for range maxUnusedPredictions {
		prints(t, ahead.predict(id, messages[0]), "[queen-once/g/paid:22! queen-once/g/paid:c3!]")
	}
	prints(t, ahead.predict(id, messages[0]), "[]")
	take := func(age time.Duration) string {
		marker, found := ahead.take(id, now.Add(age))
		return fmt.Sprintf("%s %d %v", string(marker.Value), marker.Version, found)
	}
	ahead.markers.put(id, 7, now)
	prints(t, []string{take(maxMarkerAge), take(0)}, "[true 7 true  0 false]")
	ahead.markers.put(id, 7, now)
	prints(t, take(maxMarkerAge+1), " 0 false")
	ahead.markers.put(id, 0, now)
	prints(t, []any{take(0), len(ahead.predict(id, messages[0]))}, "[ 0 true 2]")
}

func TestWritesToOneKeyCollapse(t *testing.T) {
	put := kvOp{Op: "put", Value: json.RawMessage("5"), expiry: expiry{TTLSeconds: 1}}
	incr := func(ttl, least, most int64) kvOp {
		return kvOp{Op: "incr", Delta: pointer[int64](2), expiry: expiry{TTLSeconds: ttl}, Min: &least, Max: &most}
	}
	for want, writes := range map[string][2]kvOp{
		"put 7 1 false":   {put, incr(9, 7, 7)},
		"put 2 9 false":   {{Op: "delete"}, incr(9, 0, 9)},
		"incr 5 3 false":  {{Op: "incr", Delta: pointer[int64](3), expiry: expiry{TTLSeconds: 3}}, incr(9, 0, 9)},
		"delete  0 false": {put, {Op: "delete"}},
		"put  1 true":     {put, incr(9, 8, 9)},
		"put  9 true":     {{Op: "delete"}, incr(9, 0, 1)},
	} {
		op, err := collapseWrites(&writes[0], writes[1])
		value, _ := op.applyTo(nil)
		prints(t, fmt.Sprintf("%s %s %d %v", op.Op, string(value), op.TTLSeconds, errors.Is(err, ErrConflict)), want)
	}
	ensure := func(every int64) timerOp { return timerOp{Op: "ensure", timerRule: timerRule{Every: every}} }
	var ops []string
	for _, earlier := range []timerOp{ensure(1), ensure(2), {Op: "schedule", timerRule: timerRule{Every: 1}}} {
		var staged effects
		staged.addTimer(earlier)
		staged.addTimer(ensure(1))
		ops = append(ops, staged.timers[timerID{}].Op)
	}
	prints(t, ops, "[ensure schedule schedule]")
}

func TestRequestsAreSharedWithinTheirLimits(t *testing.T) {
	prints(t, pack([]int{2, 3, 1, 9, 1}, 5, func(size int) int { return size }), "[[2 3] [1] [9] [1]]")
	call := func(id string, bytes int) *pushCall {
		return &pushCall{items: []outgoing{{Partition: new(string), TransactionID: id, Payload: make([]byte, bytes)}}}
	}
	var many []*pushCall
	for i := range 1001 {
		many = append(many, call(fmt.Sprint(i), 1))
	}
	prints(t, []int{
		mergeable(many), mergeable([]*pushCall{call("a", 1), call("b", 1), call("a", 1)}), mergeable([]*pushCall{call("a", maxMergedBytes), call("b", 1)}),
	}, "[1000 2 1]")
	for _, extra := range []int{0, 1} {
		for _, plan := range []commitPlan{
			{bytes: 4<<20 + extra}, {body: transactionBody{KV: make([]kvOp, 64+extra)}}, {body: transactionBody{Timers: make([]timerOp, 256+extra)}},
		} {
			prints(t, plan.checkLimits() != nil, fmt.Sprint(extra == 1))
		}
	}
}

func TestHealthCountsStuckHandlersAndLostLeases(t *testing.T) {
	worker := &Worker{config: workerConfig{concurrency: 2, timeout: time.Hour, onEvent: func(Event) {}}}
	client, err := NewClient([]string{"http://127.0.0.1"})
	prints(t, err, "<nil>")
	e := newEngine(t.Context(), client, &worker.config)
	worker.engine.Store(e)
	health := func() []any {
		h := worker.Health()
		return []any{h.State, h.Healthy, h.Connected, h.Busy, h.Running, h.Stuck, h.OldestHandler >= time.Hour, h.LeasesLost}
	}
	prints(t, health(), "[starting false true 0 0 0 false 0]")
	e.poller.subscribed, e.poller.partitions = true, 3
	step := new(Step)
	e.monitor.handlerStarted(step)
	e.monitor.handlers[new(Step)] = time.Now().Add(-2 * time.Hour)
	e.monitor.emit(Event{Kind: EventLeaseLost})
	prints(t, health(), "[running true true 2 2 1 true 1]")
	e.session.record(errSilent)
	prints(t, health(), "[running false false 2 2 1 true 1]")
	e.session.record(nil)
	e.monitor.handlers[step] = time.Now().Add(-2 * time.Hour)
	prints(t, health(), "[running false true 2 2 2 true 1]")
	e.stop()
	prints(t, health()[0], "stopping")
}

func TestAJobsPartitionIsThatOfItsProducer(t *testing.T) {
	for _, d := range []Delivery{
		{Partition: "a/b/c/d", TransactionID: "c/d"}, {Partition: "a/b/c/d", ReplayOf: Original{TransactionID: "c/d"}},
		{Partition: "a/b/c", TransactionID: "dlq:1"}, {Partition: "a/b/dlq:1", TransactionID: "dlq:2", ReplayOf: Original{TransactionID: "c"}},
		{Partition: "a/b", TransactionID: "ordered"},
	} {
		prints(t, d.producerPartition(), "a/b")
	}
}

func TestTheTextOfAnErrorFitsAnAck(t *testing.T) {
	prints(t, describeError(errors.New("a\x00\xff")), "a\ufffd\ufffd")
	prints(t, len(describeError(errors.New("a"+strings.Repeat("é", 16<<10)))), "16383")
}

func TestAnInboxClaimDescribesAReplay(t *testing.T) {
	const original = "00000000-03e8-7000-8000-000000000000" // created one second after 1970
	for _, c := range []struct {
		replayOf Original
		want     string
	}{
		{Original{}, "g:id/n false false 5"},
		{Original{MessageID: original, Group: "g"}, "g:" + original + "/n true false 1"},
		{Original{MessageID: original, Group: "g", CreatedAt: time.Unix(3, 0)}, "g:" + original + "/n true false 3"},
		{Original{MessageID: original, Group: "g", InboxConflict: true}, "g:" + original + "/n true true 1"},
		{Original{MessageID: original, Group: "other", InboxConflict: true}, "g:" + original + "/n true false 1"},
	} {
		step := &Step{message: &rawMessage{Delivery: Delivery{ID: "id", Group: "g", CreatedAt: time.Unix(5, 0), ReplayOf: c.replayOf}}}
		claim, err := inboxStep{step}.Claim("n", "", false)
		prints(t, []any{claim.Message, claim.IsReplay, claim.HasConsent, claim.FirstPush.Unix(), err}, "["+c.want+" <nil>]")
	}
}

func TestWithoutACursorEpochAnInboxClaimBelongsToItsLease(t *testing.T) {
	epochKey := func(epoch, lease string) string {
		message := &rawMessage{}
		message.CursorEpoch, message.LeaseID = epoch, lease
		claim, _ := inboxStep{&Step{message: message, hasHook: true}}.Claim("n", "", false)
		return claim.EpochKey
	}
	prints(t, epochKey("", "a") == epochKey("", "b"), "false")
	prints(t, epochKey("e", "a") == epochKey("e", "b"), "true")
}

func TestAnInboxTransactionMustNotChangeTheState(t *testing.T) {
	state := 1
	step := inboxStep{&Step{from: origin{ctx: t.Context()}, state: &state}}
	prints(t, step.Frozen(func() error { return nil }), "<nil>")
	prints(t, step.Frozen(func() error { state++; return nil }) != nil, "true")
}

func TestACommitDependsOnEveryKeyThatItsStepRead(t *testing.T) {
	for _, c := range []struct {
		op      string
		version int64
		want    string
	}{
		{"", 7, "[check@7]"}, {"put", 7, "[put@7 check@0]"}, {"delete", 7, "[delete@7 check@0]"},
		{"delete", 0, "[check@0 check@0]"}, {"incr", 7, "[check@7 incr check@0]"},
	} {
		id, step := keyID{"n", "k"}, &finishedStep{message: new(rawMessage), outcome: outcomeOf(nil)}
		if step.effects.addRead(id); c.op != "" {
			step.effects.addWrite(kvOp{Op: c.op, keyID: id})
		}
		plan := planner{func(keyID) (int64, bool) { return c.version, true }, func(keyID) bool { return true }}.plan([]*finishedStep{step})
		var ops []string
		for i, op := range plan.body.KV {
			result := plan.classify(&verdict{Reason: "kv_precondition", FailedIndex: 1 + i})
			if op.Expect == nil {
				ops = append(ops, op.Op)
				prints(t, fmt.Sprintf("%T", result), "queen.rejected")
			} else {
				ops = append(ops, fmt.Sprint(op.Op, "@", *op.Expect))
				prints(t, result == conflict{id, op.Namespace == claimNamespace}, "true")
			}
		}
		prints(t, ops, c.want)
	}
}

func TestMarkersArePredictedFromIDsAndHeaders(t *testing.T) {
	messages := []*rawMessage{
		{Delivery: Delivery{ID: "i1", TransactionID: "t1", Headers: map[string]string{"h": "h1"}}, Data: json.RawMessage(`{"n":-90,"a":{"b":{"c":"deep"}}}`)},
		{Delivery: Delivery{ID: "i2", TransactionID: "t2", Headers: map[string]string{"h": "h2"}}, Data: json.RawMessage(`{"n":0,"a":{"b":{"c":"x"}}}`)},
		{Delivery: Delivery{ID: "\x00", TransactionID: strings.Repeat("t", maxKeyBytes-1)}, Data: json.RawMessage(`{"n":9}`)},
	}
	for fact, want := range map[string]string{
		"i1": "[queen-once/g/i2]", "t1": "[queen-once/g/t2]", "h1": "[queen-once/g/h2]", "-90": "[queen-once/g/0 queen-once/g/9]", "deep": "[]",
	} {
		prints(t, (&readAhead{messages: messages}).predict(markerID("g", fact), messages[0]), want)
	}
}
