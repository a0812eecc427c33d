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
	return must(queen.NewClient([]string{server.URL}, quiet)), func(target, body string) {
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
	sent("GET pop/queue/q/partition/p?batch=7&consumerGroup=g&leaseSeconds=3600&partitions=3&subscriptionMode=all&timeout=60000&wait=true&where=w", "")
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
	const key = `{"ns":"n","key":"k","required":true,`
	writes := []string{
		key + `"op":"put","value":5,"ttlSeconds":60,"expect":3}`,
		key + `"op":"delete","expect":3}`,
		key + `"op":"incr","delta":2,"forever":true,"min":0,"max":8}`,
	}
	c.Put(ctx, "n", "k", 5, time.Minute, queen.IfVersion(3))
	c.Delete(ctx, "n", "k", queen.IfVersion(3))
	c.Incr(ctx, "n", "k", 2, queen.Forever, queen.AtLeast(0), queen.AtMost(8))
	for _, write := range writes {
		sent("POST kv", `{"operations":[`+write+`]}`)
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
