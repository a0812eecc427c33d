package queen_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"queen"
)

// recorder returns a client of a server that sends the given responses and then rejects every
// request, and a function that compares the oldest unchecked request with a target and a body.
func recorder(t *testing.T, responses ...string) (*queen.Client, func(target, body string)) {
	requests, replies := make(chan [2]string, 100), make(chan string, len(responses))
	for _, response := range responses {
		replies <- response
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		target := r.Method + " " + strings.TrimPrefix(r.URL.Path, "/api/v1/") + "?" + r.URL.Query().Encode()
		requests <- [2]string{strings.TrimSuffix(target, "?"), string(must(io.ReadAll(r.Body)))}
		select {
		case response := <-replies:
			io.WriteString(w, response)
		default:
			http.Error(w, `{"error":"recorded","code":"bad_request"}`, http.StatusBadRequest)
		}
	}))
	t.Cleanup(server.Close)
	parse := func(text string) (value any) {
		if text != "" {
			is(t, json.Unmarshal([]byte(text), &value), nil)
		}
		return value
	}
	return queen.SkipLevelCheck(must(queen.NewClient([]string{server.URL}, quiet))), func(target, body string) {
		t.Helper()
		if len(requests) == 0 {
			t.Fatalf("%s was not sent", target)
		}
		request := <-requests
		equal(t, request[0], target)
		equal(t, parse(request[1]), parse(body))
	}
}

func TestQueueOptionsAreSent(t *testing.T) {
	c, sent := recorder(t)
	ctx, q := t.Context(), queen.DefineQueue[int]("q")
	queen.DefineQueue[int]("q", queen.Unordered(), queen.LeaseTime(1500*time.Millisecond), queen.RetryLimit(3),
		queen.RetryDelay(4*time.Second), queen.RetryBackoff(1.5), queen.RetryDelayMax(time.Minute),
		queen.DeliveryLimit(6), queen.DedupWindow(time.Hour), queen.MaxStoredBytes(7)).Configure(ctx, c)
	sent("POST configure", `{"queue":"q","mode":"merge","options":{"unordered":true,"leaseTime":2,"retryLimit":3,
		"retryDelay":4000,"retryBackoff":1.5,"retryDelayMax":60000,"deliveryLimit":6,"dedupWindowSeconds":3600,"maxStoredBytes":7}}`)
	q.Delete(ctx, c)
	sent("DELETE resources/queues/q", "")
}

func TestFlowPolicyIsSentAndReadWhole(t *testing.T) {
	const path = " consumer-groups/g/queues/q/flow"
	const body = `{"concurrency":9,"rate":{"messages":5,"perMs":2000,"burst":4},"keySeparator":"/",
		"perKey":{"concurrency":3},"keys":{"a":{"weight":2,"priority":-1}}}`
	policy := queen.FlowPolicy{
		Concurrency: 9, Rate: queen.Rate{Messages: 5, Per: 2 * time.Second, Burst: 4}, KeySeparator: "/",
		PerKey: queen.FlowKey{Concurrency: 3}, Keys: map[string]queen.FlowKey{"a": {Weight: 2, Priority: -1}},
	}
	c, sent := recorder(t, `{"success":true,"flow":`+body+`}`)
	ctx, q := t.Context(), queen.DefineQueue[int]("q")
	equal(t, must(q.Flow(ctx, c, "g")), policy)
	sent("GET"+path, "")
	q.SetFlow(ctx, c, "g", policy)
	sent("PUT"+path, body)
	q.EnsureFlow(ctx, c, "g", policy)
	sent("PUT"+path+"?keepKeys=true", body)
	q.ClearFlow(ctx, c, "g")
	sent("DELETE"+path, "")
}

func TestMessageOptionsAreSent(t *testing.T) {
	c, sent := recorder(t)
	ctx, q := t.Context(), queen.DefineQueue[int]("q")
	date := time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)
	partition, id, headers := queen.Partition("p"), queen.TransactionID("id"), queen.Headers(map[string]string{"a": "b"})
	const message = `"queue":"q","partition":"p","headers":{"a":"b"}`
	const timer = message + `,"txn":"id","data":5`
	q.Push(ctx, c, 5, partition, id, headers, queen.TraceID("trace"))
	sent("POST push", `{"items":[{`+message+`,"transactionId":"id","traceId":"trace","payload":5}]}`)
	q.Push(ctx, c, 5, partition, id, headers, queen.Delay(time.Second))
	sent("POST timers", `{"operations":[{`+timer+`,"op":"ensure","timerKey":"p/id","delayMs":1000}]}`)
	for fields, when := range map[string]queen.Timing{
		`"op":"schedule","delayMs":1000`:                                 {Delay: time.Second},
		`"op":"ensure","delayMs":1000,"every":60000,"count":3`:           {Delay: time.Second, Every: time.Minute, Count: 3},
		`"op":"ensure","every":60000,"until":"2100-01-01T00:00:00.000Z"`: {Every: time.Minute, Until: date},
		`"op":"ensure","cron":"@daily","timeZone":"CET","catchUp":"all"`: {Cron: "@daily", TimeZone: "CET", CatchUp: "all"},
	} {
		q.Schedule(ctx, c, "k", 5, when, partition, id, headers)
		sent("POST timers", `{"operations":[{`+timer+`,"timerKey":"k",`+fields+`}]}`)
	}
	q.Pop(ctx, c, queen.PopOptions{Group: "g", Partition: "p", Batch: 7, Partitions: 3, Wait: time.Minute, Lease: time.Hour, Where: "w"})
	sent("GET pop/queue/q/partition/p?batch=7&consumerGroup=g&leaseSeconds=3600&partitions=3&timeout=60000&wait=true&where=w", "")
	q.Pop(ctx, c, queen.PopOptions{FromOldest: true})
	sent("GET pop/queue/q?subscriptionMode=all&wait=false", "")
	q.Pop(ctx, c, queen.PopOptions{FromNew: true})
	sent("GET pop/queue/q?subscriptionMode=new&wait=false", "")
	q.Pop(ctx, c, queen.PopOptions{FromTime: date})
	sent("GET pop/queue/q?subscriptionFrom=2100-01-01T00%3A00%3A00.000Z&wait=false", "")
	c.Renew(ctx, queen.Delivery{LeaseID: "l"}, time.Minute)
	sent("POST lease/l/extend", `{"seconds":60}`)
}

func TestJobFiltersAreSentOnEveryPage(t *testing.T) {
	c, sent := recorder(t, `{"cancelled":2,"nextAfter":"a"}`, `{"cancelled":3}`, `{"cancelled":4}`)
	ctx, q := t.Context(), queen.DefineQueue[int]("q")
	equal(t, must(q.CancelPartitionJobs(ctx, c, "p", queen.JobWaiting, queen.JobRunning)), 9)
	for _, rest := range []string{`"waiting"`, `"waiting","after":"a"`, `"running"`} {
		sent("POST jobs/q/cancel", `{"all":true,"partition":"p","status":`+rest+`}`)
	}
	q.Jobs(ctx, c, queen.JobQuery{Group: "g", Partition: "p", Status: queen.JobDead, Limit: 7, After: "a"})
	sent("GET jobs/q?after=a&consumerGroup=g&limit=7&partition=p&status=dead", "")
	q.RetryJobs(ctx, c, "g")
	sent("POST jobs/q/retry", `{"consumerGroup":"g","all":true}`)
	q.RetryJob(ctx, c, "g", "j")
	sent("POST jobs/q/retry", `{"consumerGroup":"g","names":["j"]}`)
	q.ReplayJob(ctx, c, "g", "j")
	sent("POST jobs/q/retry", `{"consumerGroup":"g","names":["j"],"dead":true}`)
}

func TestKeyConditionsAreSentAloneAndInATransaction(t *testing.T) {
	c, sent := recorder(t)
	ctx := t.Context()
	const key = `{"ns":"n","key":"k",`
	writes := []string{
		key + `"op":"put","value":5,"ttlSeconds":60,"expect":3}`,
		key + `"op":"delete","expect":3}`,
		key + `"op":"incr","delta":2,"forever":true,"min":0,"max":8}`,
	}
	c.Put(ctx, "n", "k", 5, time.Minute, queen.IfVersion(3))
	c.Delete(ctx, "n", "k", queen.IfVersion(3))
	c.Incr(ctx, "n", "k", 2, queen.Forever, queen.AtLeast(0), queen.AtMost(8))
	for _, write := range writes {
		sent("POST kv", `{"operations":[`+strings.Replace(write, "}", `,"required":true}`, 1)+`]}`)
	}
	tx := c.NewTx(ctx)
	tx.Put("n", "k", 5, time.Minute, queen.IfVersion(3))
	tx.Delete("n", "k", queen.IfVersion(3))
	tx.Incr("n", "k", 2, queen.Forever, queen.AtLeast(0), queen.AtMost(8))
	tx.Check("n", "k", 4)
	tx.Once("n", "k", time.Hour)
	tx.Strict()
	queen.DefineQueue[int]("q").StageCancelTimer(tx, "k")
	tx.Commit(ctx)
	writes = append(writes, key+`"op":"check","expect":4}`, key+`"op":"put","value":true,"ttlSeconds":3600,"expect":0}`)
	sent("POST transaction", `{"strict":true,"kv":[`+strings.Join(writes, ",")+`],"timers":[{"op":"cancel","queue":"q","timerKey":"k"}]}`)
}

func TestJobResponsesAreReadWhole(t *testing.T) {
	const progress = `"status":"dead","attempts":2,"retryCount":1,"error":"e","worker":"w",` +
		`"nextAttemptAt":"2100-01-01T00:00:00Z","finishedAt":"2100-01-02T00:00:00Z"`
	const job = `{"name":"p/j","partition":"p","createdAt":"2099-01-01T00:00:00Z","headers":{"a":"b"},"data":5,` +
		progress + `,"groups":[{"consumerGroup":"g",` + progress + `}]}`
	const page = `{"jobs":[` + job + `],"counts":{"dead":1},"approximate":true,"nextAfter":"n"}`
	c, sent := recorder(t, job, page, `{"status":"cancelled","changed":true,"groups":[]}`,
		`{"retried":0}`, `{"retried":1}`, `{"retried":0}`, `{"retried":1}`, `{"cancelled":2,"nextAfter":"a"}`)
	ctx := t.Context()
	equal(t, string(must(json.Marshal(must(output.Job(ctx, c, "p/j"))))), job)
	equal(t, string(must(json.Marshal(must(output.Jobs(ctx, c, queen.JobQuery{}))))), page)
	status, changed, err := output.CancelJob(ctx, c, "p/j")
	equal(t, []any{status, changed, err}, []any{queen.JobCancelled, true, nil})
	sent("GET jobs/output/p/j", "")
	sent("GET jobs/output", "")
	sent("DELETE jobs/output/p/j", "")
	for _, want := range []bool{false, true} {
		equal(t, must(output.RetryJob(ctx, c, "", "j")), want)
	}
	for _, want := range []bool{false, true} {
		equal(t, must(output.ReplayJob(ctx, c, "", "j")), want)
	}
	count, err := output.CancelAllJobs(ctx, c, queen.JobWaiting)
	equal(t, count, 2)
	contains(t, err, "recorded")
}

func TestEachPushedItemGetsItsOwnResult(t *testing.T) {
	c, _ := recorder(t, `[{"status":"queued","message_id":"1"},{"status":"duplicate","message_id":"2"},{"status":"failed","error":"no"}]`,
		`{"results":[{"status":"scheduled","messageId":"3"},{"status":"kept","messageId":"4"}]}`, `{"results":[{"status":"duplicate"}]}`)
	var items []queen.Item[any]
	for i, id := range []string{"a", "b", "c", "d", "e", "e"} {
		items = append(items, queen.Item[any]{Options: []queen.MessageOption{queen.TransactionID(id)}})
		if i >= 3 {
			items[i].Options = append(items[i].Options, queen.Delay(time.Second))
		}
	}
	results, err := output.PushBatch(t.Context(), c, items)
	contains(t, err, "push_rejected: no")
	contains(t, results, "[{1 a Default/a false <nil>} {2 b Default/b true <nil>} { c Default/c false queen: push_rejected: no} "+
		"{3 d Default/d false <nil>} {4 e Default/e true <nil>} { e Default/e true <nil>}]")
}

func TestFailedReadsAndRollbacksAreErrors(t *testing.T) {
	c, _ := recorder(t, `{"results":[{"op":"getMany","truncated":true}]}`, `{"results":[{"op":"incr","value":1.5}]}`,
		`{"results":[{"op":"getMany","rows":[{"key":"k","value":"text"}]}]}`,
		`{"found":true,"partition":"p","headers":{"a":"b"},"payload":"NQ=="}`, `{"reason":"queue_full","error":"full"}`)
	ctx := t.Context()
	contains(t, errorOf(c.GetMany(ctx, "n", "k")), "read fewer keys")
	contains(t, errorOf(c.Incr(ctx, "n", "k", 1, queen.Forever)), "the increment was applied")
	contains(t, errorOf(c.Get(ctx, "n", "k", new(int))), `the value of key "k"`)
	equal(t, must(input.Timer(ctx, c, "k")), queen.Timer[int]{Partition: "p", Headers: map[string]string{"a": "b"}, Data: 5})
	tx := c.NewTx(ctx)
	equal(t, must(output.StageDelayed(tx, 1, time.Second, queen.TransactionID("id"))), "Default/id")
	for range 2 {
		contains(t, tx.Commit(ctx), "queue_full: full")
	}
	contains(t, output.Stage(tx, 1), "changed after Commit")
	var errs []error
	for _, err := range c.Scan(ctx, "n", "k") {
		errs = append(errs, err)
	}
	contains(t, errs, "recorded")
}

func TestOnlyAnEnsuredFlowReturnsWithItsDeletedQueue(t *testing.T) {
	ctx, q, policy := t.Context(), queen.DefineQueue[int]("flows", queen.RetryLimit(2)), queen.FlowPolicy{Concurrency: 3}
	for _, group := range []string{"ensured", "cleared", "set"} {
		is(t, q.EnsureFlow(ctx, client, group, policy), nil)
	}
	is(t, q.ClearFlow(ctx, client, "cleared"), nil)
	is(t, q.SetFlow(ctx, client, "set", policy), nil)
	is(t, client.Do(ctx, "DELETE", "/api/v1/resources/queues/flows", nil, nil), nil)
	must(q.Push(ctx, client, 1))
	for group, concurrency := range map[string]int{"ensured": 3, "cleared": 0, "set": 0} {
		equal(t, must(q.Flow(ctx, client, group)).Concurrency, concurrency)
	}
}
