package queen_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"queen"
	"queen/queentest"
)

func TestStartRecordsARunOnceAndKeepsEarlySignals(t *testing.T) {
	ctx, workflow := t.Context(), queen.DefineWorkflow[string, int]("starts")
	b := start(t)
	record := func(id string) string {
		fields := queentest.Value[map[string]any](b, "wf.starts", id)
		return fmt.Sprintf("%v %v %v", fields["status"], fields["format"], fields["tail"])
	}
	is(t, errorOf(workflow.Status(ctx, b.Client, "a")), queen.ErrNotFound)
	equal(t, []bool{must(workflow.Start(ctx, b.Client, "a", "first")), must(workflow.Start(ctx, b.Client, "a", "second"))}, []bool{true, false})
	equal(t, must(workflow.Status(ctx, b.Client, "a")).Status, queen.RunQueued)
	equal(t, record("a"), "queued 1 []")
	for range 2 {
		is(t, workflow.Signal(ctx, b.Client, "a", "paid", 5, queen.TransactionID("once")), nil)
	}
	is(t, workflow.Cancel(ctx, b.Client, "a"), nil)
	equal(t, queentest.Value[string](b, "wf.starts.cancel", "a"), "cancel")
	must(b.Client.Put(ctx, "wf.starts.cancel", "a", "terminate", queen.Forever))
	tx := b.Client.NewTx(ctx)
	is(t, errors.Join(workflow.StageStart(tx, "a", "third"), workflow.StageSignal(tx, "a", "sent", 6), workflow.StageCancel(tx, "a"), tx.Commit(ctx)), nil)
	equal(t, queentest.Value[string](b, "wf.starts.cancel", "a"), "terminate")
	var mail []string
	for _, message := range must(queen.DefineQueue[raw]("wf.starts").Pop(ctx, b.Client, queen.PopOptions{Partition: "a", Batch: 10})) {
		mail = append(mail, string(message.Data))
	}
	equal(t, mail, []string{
		`{"type":"start","input":"first"}`, `{"type":"signal","name":"paid","value":5}`, `{"type":"cancel"}`,
		`{"type":"start","input":"third"}`, `{"type":"signal","name":"sent","value":6}`, `{"type":"cancel"}`,
	})

	must(b.Client.Put(ctx, "wf.starts", "early", raw(`{"status":"unstarted","format":1,"tail":[7]}`), queen.Forever))
	for id, size := range map[string]int{"early": 1, "inline": 32<<10 - 2, "large": 32<<10 - 1} {
		equal(t, must(workflow.Start(ctx, b.Client, id, strings.Repeat("x", size))), true)
	}
	equal(t, []string{record("early"), record("inline"), record("large")}, []string{"queued 1 [7]", "queued 1 []", "queued 2 []"})
}

func TestAMailboxIsCreatedWithItsOptions(t *testing.T) {
	c, sent := recorder(t)
	queen.DefineWorkflow[int, int]("w").Signal(t.Context(), c, "id", "s", 1)
	sent("POST configure", `{"queue":"wf.w","mode":"create","options":{"retryLimit":3,"deliveryLimit":5,"retentionEnabled":true,
		"completedRetentionSeconds":3600,"idlePartitionSeconds":3600}}`)
}

func TestResultReportsHowARunEnded(t *testing.T) {
	ctx, workflow := t.Context(), queen.DefineWorkflow[int, int]("results")
	must(client.Put(ctx, "wf.results.values", "u/r/0", []byte("12"), queen.Forever))
	must(client.Put(ctx, "wf.results.values", "u/r/1", []byte("34"), queen.Forever))
	for record, want := range map[string]string{
		`"completed","format":2,"value":7`:                                   "7 <nil>",
		`"completed","value":null`:                                           "0 <nil>",
		`"completed","value":"text"`:                                         "the result of run",
		`"completed","format":3,"value":7`:                                   "needs a newer SDK",
		`"completed","uid":"u","value":null,"stored":{"ref":"r","chunks":2}`: "1234 <nil>",
		`"completed","uid":"u","stored":{"ref":"r","chunks":3}`:              "not found",
		`"failed","error":{"code":"c","message":"m"}`:                        "ended as failed: c: m",
		`"cancelled","error":{"code":"c","message":"m"}`:                     "ended as cancelled: c: m",
	} {
		must(client.Put(ctx, "wf.results", "id", raw(`{"status":`+record+`}`), queen.Forever))
		output, err := workflow.Execute(ctx, client, "id", 1)
		contains(t, fmt.Sprint(output, err), want)
		equal(t, errors.As(err, new(*queen.RunError)), strings.Contains(record, "error"))
	}
}

func TestResultWatchesAnOpenRunFromItsLatestChange(t *testing.T) {
	const blocked = `{"results":[{"op":"getMany","rows":[{"version":4,"value":{"status":"blocked","error":{"code":"c","message":"m"}}}]}]}`
	c, sent := recorder(t, blocked, `{"rows":[],"next":9}`, blocked)
	contains(t, errorOf(queen.DefineWorkflow[int, int]("w").Result(t.Context(), c, "id")), "is blocked (c: m)")
	for _, after := range []string{"4", "9"} {
		sent("POST kv", `{"operations":[{"op":"getMany","ns":"wf.w","keys":["id"]}]}`)
		sent("POST kv/watch", `{"ns":"wf.w","key":"id","timeoutMs":30000,"after":`+after+`}`)
	}
}

func TestWorkflowLimitsAreExact(t *testing.T) {
	workflow, text := queen.DefineWorkflow[any, int]("w"), strings.Repeat
	for i, c := range []struct {
		id, name string
		value    any
		valid    bool
	}{
		{text("i", 200), text("n", 100), raw(text("[", 100) + `"[\"["` + text("]", 100)), true},
		{text("i", 201), "n", 1, false}, {".", "n", 1, false}, {"..", "n", 1, false}, {"a\x00", "n", 1, false},
		{"i", text("n", 101), 1, false}, {"i", "", 1, false}, {"i", "a|b", 1, false},
		{"i", "n", text("v", 2<<20-2), true}, {"i", "n", text("v", 2<<20-1), false}, {"i", "n", refusedPayload{}, false},
	} {
		step := queentest.NewRecorder(t, queen.Delivery{})
		workflow.StageSignal(step.Step, c.id, c.name, c.value)
		equal(t, []any{i, errorOf(step.Finish(nil)) == nil}, []any{i, c.valid})
	}
	contains(t, workflow.StageStart(client.NewTx(t.Context()), ".", 1), "id cannot be")
	is(t, workflow.StageStart(client.NewTx(t.Context()), "id", refusedPayload{}), queen.ErrInvalidPayload)
}

type refusedPayload struct{}

func (refusedPayload) Validate() error { return errors.New("refused") }
