package queen

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"queen/internal/failover"
	"queen/internal/transport"
)

// A script is a server that sends prepared responses, and then status 400.
type script struct {
	client   *Client
	mu       sync.Mutex
	requests []string // the method, path and body
	logged   strings.Builder
}

// newScript takes the bodies of the responses. A body may follow a status, as in "403 {}".
func newScript(t *testing.T, responses ...string) *script {
	s := new(script)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.requests = append(s.requests, r.Method+" "+strings.TrimPrefix(r.URL.Path, "/api/v1/")+" "+string(body))
		response := refusal(400, "bad_request")
		if len(responses) > 0 {
			response, responses = responses[0], responses[1:]
		}
		prefix, rest, _ := strings.Cut(response, " ")
		if status, err := strconv.Atoi(prefix); err == nil {
			w.WriteHeader(status)
			response = rest
		}
		io.WriteString(w, response)
	}))
	t.Cleanup(server.Close)
	var err error
	if s.client, err = NewClient([]string{server.URL}, RequestBackoff(0), Logger(slog.New(slog.NewTextHandler(&s.logged, nil)))); err != nil {
		t.Fatal(err)
	}
	SkipLevelCheck(s.client)
	t.Cleanup(func() { s.client.Close() })
	return s
}

func (s *script) sent() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests
}

func refusal(status int, code string) string { return fmt.Sprintf(`%d {"code":%q}`, status, code) }

func includes(t *testing.T, got any, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if text := fmt.Sprint(got); !strings.Contains(text, part) {
			t.Errorf("%s lacks %s", text, part)
		}
	}
}

func second[T any](_ T, err error) error { return err }

func TestARetryPlanSpendsTheBudgetOfEachKindOfFailure(t *testing.T) {
	now := time.Unix(0, 0)
	for _, c := range []struct {
		nodes, status int
		code, want    string // the node and delay of each retry
	}{
		{1, 500, "internal", "[0 1s 0 2s]"}, {1, 503, "no_leader", "[0 1s 0 2s]"},
		{2, 503, "no_leader", "[1 1s 0 1s 1 2s]"}, {4, 500, "internal", "[1 1s 2 1s 3 1s]"},
		{2, 429, "queue_full", "[0 500ms 0 1s 0 2s 0 4s]"}, {2, 429, "overloaded", "[1 500ms 0 500ms 1 1s 0 1s]"},
	} {
		client := &Client{nodes: make([]*transport.Node, c.nodes), config: clientConfig{attempts: 3, throttledAttempts: 5, retryDelay: time.Second}}
		plan, reaction := client.retryPlan(false), failover.ReactTo(failover.Response, c.status, c.code)
		var retries []any
		for node := 0; len(retries) < 20 && plan.advance(reaction, 0, now, func(d time.Duration) time.Duration { return d }); node = plan.node {
			retries = append(retries, plan.node, plan.notBefore[node].Sub(now))
		}
		prints(t, retries, c.want)
	}
	for header, want := range map[string]string{"7": "7s", "61": "1m0s", "-1": "0s"} {
		prints(t, errorOfResponse(transport.Response{Header: http.Header{"Retry-After": {header}}}).retryAfter, want)
	}
	prints(t, errorOfResponse(transport.Response{Status: 399, Body: []byte(`{"code":"c"}`)}).Code, "")
	prints(t, []bool{
		(&request{unrepeatable: true, raw: true}).mayRepeat(&Error{Code: "shutting_down"}),
		(&request{unrepeatable: true, raw: true}).mayRepeat(&Error{Code: "no_leader"}),
		(&request{unrepeatable: true}).mayRepeat(&Error{Code: "no_leader"}),
		(&request{unrepeatable: true}).mayRepeat(&Error{Code: "timeout"}),
	}, "[true false true false]")
}

func TestDoDoesNotRepeatAPopThatMayHaveCommittedOnDelivery(t *testing.T) {
	for _, c := range []struct{ query, failure, want string }{ // requests, and whether the outcome is unknown
		{"autoAck=true", "504 proxy", "[1 true]"},
		{"commitOnDelivery=1", refusal(503, "timeout"), "[1 true]"},
		{"autoAck=true", refusal(503, "no_leader"), "[2 false]"},
		{"autoAck=false", "504 proxy", "[2 false]"},
	} {
		s := newScript(t, c.failure, `{"messages":[]}`)
		err := s.client.Do(t.Context(), "GET", "/api/v1/pop/queue/q?"+c.query, nil, nil)
		prints(t, []any{len(s.sent()), errors.Is(err, ErrOutcomeUnknown)}, c.want)
	}
}

func TestOnlyARepeatableRequestToOneAddressHasAStallLimit(t *testing.T) {
	c, path := newScript(t).client, route("push")
	prints(t, c.stallLimit(&request{path: path}, nil), "0s")
	c.oneAddress.Store(true)
	for r, want := range map[*request]string{{}: "4s", {stalls: 1}: "8s", {unrepeatable: true}: "0s", {timeout: 4 * time.Second}: "0s"} {
		r.path = path
		prints(t, c.stallLimit(r, nil), want)
	}
	for name, want := range map[string]string{"name": "4s", "": "0s"} {
		prints(t, c.stallLimit(&request{path: "/api/v1/pop/queue/q?wait=true", popName: name}, nil), want)
	}
}

func TestAWriteInDoubtIsRepeatedOnlyWithinItsWindow(t *testing.T) {
	for age, want := range map[time.Duration]string{time.Minute: "[false false 1 true]", failover.RepeatWindow: "[true true 0 false]"} {
		s := newScript(t, `{"results":[{"op":"put","applied":true}]}`)
		earlier := attempts{settled: true}
		earlier.abandon(time.Now().Add(-age))
		earlier.abandon(time.Now())
		_, err := operate[writeResult](t.Context(), resumingSender{s.client, &earlier}, "kv", "key", kvOp{})
		prints(t, []any{errors.Is(err, ErrOutcomeUnknown), errors.Is(err, errTooOldToRepeat), len(s.sent()), earlier.settled}, want)
	}
}

func TestAMissingQueueIsRestoredAtMostThreeTimes(t *testing.T) {
	missing, created := refusal(404, "queue_missing"), `{"options":{}}`
	queue := DefineQueue[int]("q", RetryLimit(1)).def
	for _, c := range []struct {
		responses []string
		want      string
	}{
		{[]string{missing, created, missing, created, missing, created, missing}, "queue_missing"},
		{[]string{missing, refusal(403, "forbidden")}, "queue_missing"},
		{[]string{missing, refusal(500, "internal"), refusal(500, "internal"), refusal(500, "internal")}, "internal"},
		{[]string{missing, refusal(409, "cluster_version")}, "cluster_version"},
		{[]string{missing, created, "{}"}, "<nil>"},
	} {
		s := newScript(t, c.responses...)
		r := &request{method: "POST", path: route("steps"), hasSteps: true, queues: []definition{queue, {name: "plain"}, queue}, result: new(any)}
		includes(t, s.client.send(t.Context(), r), c.want)
		prints(t, []any{len(s.sent()), r.requiredQueues, r.attempts.inDoubt()}, fmt.Sprintf("[%d q true]", len(c.responses)))
	}
	for stored, requests := range map[string]string{`{"success":true,"flow":{}}`: "1", `{"success":true}`: "2"} {
		s := newScript(t, stored, stored)
		prints(t, restoreFlow(t.Context(), s.client, "/flow", []byte("{}")), "<nil>")
		prints(t, len(s.sent()), requests)
	}
	s, long := newScript(t, created, "{}"), strings.Repeat("x", maxRequiredBytes-4)
	r := &request{method: "GET", path: "/x", result: new(any), queues: []definition{{name: "," + long, options: queue.options}, queue}}
	prints(t, s.client.send(t.Context(), r), "<nil>")
	prints(t, r.requiredQueues == "%2C"+long, "true")
	includes(t, s.sent(), `"mode":"create"`, `"queue":"q"`)
}

func TestAQueueIsCreatedOnceUntilItIsDeleted(t *testing.T) {
	ctx, q := t.Context(), DefineQueue[int]("q", Unordered())
	s := newScript(t, refusal(403, "forbidden"), "{}", `409 {"code":"conflict","error":"unordered"}`)
	prints(t, s.client.createQueues(ctx, s.client, q.def, q.def), "<nil>")
	s.client.flows.add("q", "g", nil)
	prints(t, q.Delete(ctx, s.client), "<nil>")
	prints(t, len(s.client.flows.of("q")), "0")
	includes(t, s.client.createQueues(ctx, s.client, q.def), `queue "q": `, "before its producers start")
	prints(t, s.client.createdQueues.has("q"), "false")
}

func TestARefusedRequestOfMergedPushesIsSplit(t *testing.T) {
	const queued = `[{"status":"queued"}]`
	for want, responses := range map[string][]string{
		"[3 true false]":  {refusal(400, "bad"), queued, refusal(400, "bad")},
		"[3 false true]":  {refusal(413, "large"), refusal(413, "large"), queued},
		"[3 true true]":   {refusal(403, "denied"), queued, queued},
		"[2 false false]": {refusal(500, "internal"), refusal(403, "denied")},
		"[1 true true]":   {`[{"status":"queued"},{"status":"queued"}]`},
	} {
		s := newScript(t, responses...)
		a, b := &pushCall{items: make([]outgoing, 1), done: make(chan struct{})}, &pushCall{items: make([]outgoing, 1), done: make(chan struct{})}
		s.client.pushes.send(t.Context(), []*pushCall{a, b})
		prints(t, []any{len(s.sent()), len(a.rows) == 1, len(b.rows) == 1}, want)
	}
}

func TestAnAbandonedPushIsUnknownOnlyIfItMayHaveBeenSent(t *testing.T) {
	for _, c := range []struct {
		callers int
		result  error
		want    string
	}{
		{0, nil, "[false true false 0]"}, {2, nil, "[true true false 1]"}, {1, nil, "[false false true 1]"},
		{1, context.Canceled, "[false true true 1]"}, {1, errors.Join(ErrOutcomeUnknown, context.Canceled), "[true true true 1]"},
	} {
		call, cancelled := &pushCall{done: make(chan struct{}), err: c.result}, false
		if close(call.done); c.callers > 0 {
			call.flight = &pushFlight{c.callers, func() { cancelled = true }}
		}
		queue := &pushQueue{waiting: []*pushCall{call}}
		_, err := new(pushMerger).abandon(queue, call, ErrClosed)
		prints(t, []any{errors.Is(err, ErrOutcomeUnknown), errors.Is(err, ErrClosed), cancelled, len(queue.waiting)}, c.want)
	}
}

func TestDelayedPushesAreSplitAtTheLimitsOfARequest(t *testing.T) {
	for _, c := range []struct{ count, bytes, first int }{{257, 1, 256}, {3, maxMergedBytes/2 - 65, 2}} {
		var plan pushPlan
		for i := range c.count {
			plan.add(outgoing{Partition: new(string), TransactionID: fmt.Sprint(i), Payload: make([]byte, c.bytes), delayMs: new(int64)}, new(PushResult))
		}
		prints(t, []int{len(plan.delayed), len(plan.delayed[0].timers)}, fmt.Sprint([]int{2, c.first}))
	}
	prints(t, outgoing{Queue: "q", Partition: pointer("pp"), Headers: map[string]string{"name": "value"}}.size(), "76")
}

func TestAKeyThatASharedReadOmitsIsReadAlone(t *testing.T) {
	s := newScript(t, `{"results":[{"op":"getMany","missing":["a"]}]}`,
		`{"results":[{"op":"getMany","rows":[{"key":"b","version":7}]}]}`, `{"results":[{"op":"getMany"}]}`)
	e := s.engine(t)
	var reads []*read
	for _, key := range []string{"a", "b", "c", "a"} {
		reads = append(reads, &read{ctx: t.Context(), ids: []keyID{{"n", key}}, done: make(chan struct{})})
	}
	e.gatherer.inFlight = len(reads)
	e.reader.send(reads)
	prints(t, []any{reads[0].err, reads[1].err, reads[1].rows[keyID{"n", "b"}].Version, e.gatherer.inFlight, len(s.sent())}, "[<nil> <nil> 7 0 3]")
	includes(t, reads[2].err, `did not return key "n/c"`)
	includes(t, s.sent(), `["a","b","c"]`, `["b"]`)
}

func TestAScanFollowsItsPagesUntilItsCallerStops(t *testing.T) {
	page := func(key, rest string) string {
		return `{"results":[{"op":"getPrefix","rows":[{"key":"` + key + `"}],` + rest + `}]}`
	}
	for last, stop := range map[string]string{`"nextAfter":"b"`: "", `"truncated":true`: "", `"truncated":true,"nextAfter":"b"`: "b"} {
		s, keys := newScript(t, page("a", `"truncated":true,"nextAfter":"a"`), page("b", last)), ""
		for row, err := range s.client.Scan(t.Context(), "n", "p") {
			if keys += row.Key; err != nil || row.Key == stop {
				break
			}
		}
		prints(t, []any{keys, len(s.sent())}, "[ab 2]")
		includes(t, s.sent(), `"after":"a"`, `"prefix":"p"`)
	}
}

func TestAHealthCheckAcceptsOnlyABroker(t *testing.T) {
	for response, want := range map[string]failover.Health{
		"{}": failover.Healthy, "<html>": failover.Unhealthy, refusal(401, "unauthorized"): failover.Healthy,
		"401 proxy": failover.Unhealthy, "503 {}": failover.Silent,
	} {
		s := newScript(t, response)
		got := s.client.checkHealth(t.Context(), 0, nil)
		for tries := 0; tries < 5 && got == failover.Silent && want != got; tries++ { // The check timed out on a slow machine.
			s = newScript(t, response)
			got = s.client.checkHealth(t.Context(), 0, nil)
		}
		prints(t, got, string(want))
		s.client.Close()
		s.client.probe(0, nil)
		prints(t, s.client.router.nodes[0].down, "true")
	}
}

func TestATransactionIsResentOnlyIfItsLockWasRenewed(t *testing.T) {
	const failed = `{"reason":"kv_precondition","failedIndex":2}`
	renewed := func(token int) string {
		return fmt.Sprintf(`{"results":[{"op":"renew","renewed":true,"token":%d}]}`, token)
	}
	for _, c := range []struct {
		responses []string
		want      string
	}{
		{[]string{failed, renewed(2), `{"success":true}`}, "[false false]"},
		{[]string{failed, renewed(2), failed}, "[true true]"},
		{[]string{failed, `{"results":[{"op":"renew"}]}`}, "[true true]"},
		{[]string{failed, refusal(403, "denied")}, "[true true]"},
		{[]string{`{"reason":"kv_precondition","failedIndex":1}`}, "[true false]"},
		{[]string{`{"reason":"kv_precondition","failedIndex":3}`}, "[true false]"},
		{[]string{`{"reason":"queue_full","failedIndex":2}`}, "[false false]"},
	} {
		s := newScript(t, c.responses...)
		lock := &Lock{client: s.client, ttlSeconds: 3600, requests: make(semaphore, 1), renewalKey: "unanswered", renewalSentAt: time.Now()}
		lock.tenure, lock.end = context.WithCancelCause(t.Context())
		lock.hold(lockGrant{Token: 1}, time.Now())
		tx := s.client.NewTx(t.Context())
		tx.Ack(Delivery{}, nil)
		tx.Check("n", "k", 9)
		tx.Guard(lock)
		tx.Guard(lock)
		err := tx.Commit(t.Context())
		prints(t, []bool{errors.Is(err, ErrConflict), errors.Is(err, ErrLockNotHeld)}, c.want)
		prints(t, []int{len(s.sent()), strings.Count(s.sent()[0], `"expect":1`)}, fmt.Sprint([]int{len(c.responses), 1}))
		lock.hold(lockGrant{}, time.Now().Add(-time.Hour))
		includes(t, []error{lock.Renew(t.Context())}, "no longer held")
		includes(t, lock.Run(t.Context(), nil), "no longer held")
	}
}

func TestDurationsAndNamesHaveExactLimits(t *testing.T) {
	prints(t, fmt.Sprint(toUnits("x", time.Second, time.Second)), "1 <nil>")
	includes(t, second(toUnits("x", 5, time.Second)), "such as 5*time.Second")
	includes(t, second(toUnits("x", time.Millisecond, time.Second)), "such as 30*time.Second")
	includes(t, second(toUnits("x", 0, time.Second)), "such as 30*time.Second")
	prints(t, []any{backoff{0, time.Hour, 2}.after(5000), backoff{time.Second, time.Minute, 2}.after(5000)}, "[0s 1m0s]")
	prints(t, formatTime(time.Unix(1, 5e6).In(time.FixedZone("", 3600))), "1970-01-01T00:00:01.005Z")
	id := newID()
	prints(t, []bool{len(id) == 36, id[14] == '7', strings.Contains("89ab", id[19:20])}, "[true true true]")
	var names nameSet
	for i := range 10_000 {
		names.add(strconv.Itoa(i))
	}
	prints(t, []bool{names.add("0"), names.has("0"), names.add("new"), names.has("0")}, "[false true true false]")
	const run = "k@2030-01-01T00:00:00.000000Z"
	prints(t, []bool{
		Delivery{TransactionID: run}.Recurring(), Delivery{TransactionID: "copy", ReplayOf: Original{TransactionID: run}}.Recurring(),
		Delivery{TransactionID: run + "x"}.Recurring(),
	}, "[true true false]")
	prints(t, describeError(hiddenCause{errors.New("inner")}), "outer: caused by: inner")
	prints(t, describeError(fmt.Errorf("outer: %w", errors.New("inner"))), "outer: inner")
}

type hiddenCause struct{ cause error }

func (hiddenCause) Error() string   { return "outer" }
func (e hiddenCause) Unwrap() error { return e.cause }

type parentTracer struct{ Tracer }

func (parentTracer) Inject(_ context.Context, headers map[string]string) {
	headers["traceparent"] = "p"
}

func TestATraceFillsTheHeadersExactlyToTheirLimits(t *testing.T) {
	for extra, want := range []string{"p", ""} {
		many := map[string]string{}
		for i := range 63 + extra {
			many[strconv.Itoa(i)] = ""
		}
		for _, headers := range []map[string]string{many, {"h": strings.Repeat("x", 8179+extra)}} {
			prints(t, withTrace(t.Context(), parentTracer{}, headers)["traceparent"], want)
		}
	}
}

func TestADerivedContextKeepsTheCauseOfItsEnd(t *testing.T) {
	ended, end := context.WithCancelCause(t.Context())
	end(ErrClosed)
	child, cancel := withEndOf(t.Context(), ended)
	defer cancel()
	prints(t, contextError(child), "context canceled: queen: the client is closed")
	graced, stop := withGrace(ended, time.Hour)
	defer stop()
	prints(t, graced.Err(), "<nil>")
	slot := make(semaphore, 1)
	for range 20 {
		prints(t, []bool{slot.acquire(ended) == nil, errors.Is(slot.acquire(ended), ErrClosed)}, "[true true]")
		slot.release()
	}
}

func TestAWriteIsNotSentIfItsQueueCannotBeCreated(t *testing.T) {
	ctx, q := t.Context(), DefineQueue[int]("q", RetryLimit(1))
	for _, call := range []func(*Client) error{
		func(c *Client) error { return q.SetFlow(ctx, c, "g", FlowPolicy{}) },
		func(c *Client) error { return q.Schedule(ctx, c, "k", 1, Timing{}) },
		func(c *Client) error { return second(q.Pop(ctx, c, PopOptions{})) },
		func(c *Client) error { return second(q.Push(ctx, c, 1)) },
		func(c *Client) error { tx := c.NewTx(ctx); q.Stage(tx, 1); return tx.Commit(ctx) },
		func(c *Client) error { tx := c.NewTx(ctx); q.StageTimer(tx, "k", 1, Timing{}); return tx.Commit(ctx) },
		func(c *Client) error { return second(DefineWorkflow[int, int]("w").Execute(ctx, c, "id", 1)) },
	} {
		s := newScript(t)
		includes(t, call(s.client), `queue "`)
		prints(t, len(s.sent()), "1")
	}
}

func TestAReleaseUsesTheTokenOfAnUnansweredRenewal(t *testing.T) {
	for released, want := range map[string]string{"true": "<nil>", "false": "no longer held"} {
		s := newScript(t, `{"results":[{"op":"renew","renewed":true,"token":2,"slot":3}]}`, `{"results":[{"op":"release","released":`+released+`}]}`)
		lock := &Lock{client: s.client, name: "l", ttlSeconds: 3600, requests: make(semaphore, 1), renewalKey: "unanswered"}
		lock.tenure, lock.end = context.WithCancelCause(t.Context())
		lock.hold(lockGrant{Token: 1}, time.Now())
		includes(t, lock.Release(t.Context()), want)
		includes(t, s.sent(), `{"name":"l","op":"release","slot":3,"token":2}`)
	}
}

func TestResultWaitsForARunThatHasNoRecordYet(t *testing.T) {
	s := newScript(t, `{"results":[{"op":"getMany"}]}`, `{"results":[{"op":"getMany","rows":[{"version":1,"value":{"status":"completed","value":7}}]}]}`)
	workflow := DefineWorkflow[int, int]("w")
	prints(t, fmt.Sprint(workflow.Result(t.Context(), s.client, "id")), "7 <nil>")
	includes(t, second(workflow.Result(t.Context(), s.client, "id")), `"id" is unknown`)
	includes(t, second(workflow.Result(t.Context(), s.client, ".")), "cannot be")
}
