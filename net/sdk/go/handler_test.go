package queen_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"queen"
	"queen/queentest"
)

func TestAHandlerRunsOnARecorderWithoutABroker(t *testing.T) {
	run := func(fact string, due time.Time) (queentest.Effects, error) {
		recorder := queentest.NewRecorder(t, queen.Delivery{Group: "g", Partition: "ada"})
		recorder.Seed("totals", "ada", 5)
		recorder.Mark("paid")
		step, total := recorder.Step, 0
		must(step.Once(t.Context(), fact, time.Hour))
		equal(t, must(step.Get(t.Context(), "totals", "ben", &total)), false)
		step.Incr("totals", "ada", 2, queen.Forever)
		must(step.Get(t.Context(), "totals", "ada", &total))
		input.Stage(step, total)
		output.Stage(step, "reminder", queen.DelayUntil(due))
		return recorder.Finish(nil)
	}
	effects := must(run("new", time.Now().Add(48*time.Hour)))
	equal(t, effects.Keys, map[string]raw{"queen-once/g/new": raw("true"), "totals/ada": raw("7")})
	equal(t, effects.Messages[0], queentest.Staged{Queue: "input", Partition: "ada", Data: raw("7")})
	equal(t, effects.Messages[1].Delay.Round(time.Hour), 48*time.Hour)
	equal(t, must(run("new", time.Unix(1, 0))).Messages[1].Delay, 0)
	equal(t, len(must(run("paid", time.Now())).Messages), 0)
	effects, err := run("new", time.Time{})
	contains(t, err, "DelayUntil is not set")
	equal(t, len(effects.Messages)+len(effects.Keys), 0)
}

func TestMiddlewareRecognizesWrappedHandlerErrors(t *testing.T) {
	final := fmt.Errorf("charge: %w", queen.NonRetryable(errors.New("stolen")))
	later := fmt.Errorf("charge: %w", queen.RetryAfter(time.Minute, "busy"))
	equal(t, []bool{queen.IsNonRetryable(final), queen.IsNonRetryable(later), queen.IsNonRetryable(nil)}, []bool{true, false, false})
	equal(t, fmt.Sprint(queen.AsRetryAfter(later)), "1m0s true")
	equal(t, fmt.Sprint(queen.AsRetryAfter(final)), "0s false")
}

func TestAnEmptyFilterSelectsNoJob(t *testing.T) {
	client := scripted(t, func(http.ResponseWriter, *http.Request) { t.Error("a request was sent") })
	_, err := input.CancelAllJobs(t.Context(), client, queen.JobWaiting, "")
	contains(t, err, "is empty")
	_, err = input.CancelPartitionJobs(t.Context(), client, "", queen.JobWaiting)
	contains(t, err, "the partition is empty")
	contains(t, errorOf(input.RetryGroupJobs(t.Context(), client, "")), "the group is empty")
	contains(t, errorOf(input.RetryJobs(t.Context(), client, "")), "call RetryAllJobs")
}

func TestEveryCancellationOfAPartitionNamesIt(t *testing.T) {
	client := scripted(t, func(response http.ResponseWriter, request *http.Request) {
		var filter struct{ Partition string }
		if err := json.NewDecoder(request.Body).Decode(&filter); err != nil || filter.Partition != "ada" {
			t.Errorf("the filter is %v, with the error %v", filter, err)
		}
		fmt.Fprint(response, `{"cancelled":3}`)
	})
	equal(t, fmt.Sprint(input.CancelPartitionJobs(t.Context(), client, "ada")), "3 <nil>")
	equal(t, fmt.Sprint(input.CancelPartitionJobs(t.Context(), client, "ada", queen.JobWaiting, queen.JobRetrying)), "6 <nil>")
}

func TestAStepFailsEvenIfItsHandlerIgnoresTheError(t *testing.T) {
	ctx := t.Context()
	for text, misuse := range map[string]func(*queen.Step){
		"no TransactionID": func(s *queen.Step) { output.Stage(s, 1, queen.TransactionID("id")) },
		"use Once":         func(s *queen.Step) { output.StageTimer(s, "k", 1, queen.Timing{}, queen.TransactionID("id")) },
		"no TraceID":       func(s *queen.Step) { output.StageDelayed(s, 1, time.Second, queen.TraceID("t")) },
		"Timing.Delay":     func(s *queen.Step) { output.StageTimer(s, "k", 1, queen.Timing{Delay: 30}) },
		"UTF-8":            func(s *queen.Step) { output.StageCancelTimer(s, "\xff") },
		"key of Once":      func(s *queen.Step) { s.Once(ctx, "", time.Hour) },
		"TTL of Once":      func(s *queen.Step) { s.Once(ctx, "k", 30) },
		"already called":   func(s *queen.Step) { s.Once(ctx, "k", time.Hour); s.Once(ctx, "k", time.Hour) },
		"the value of key": func(s *queen.Step) { s.Get(ctx, "n", "text", new(int)) },
		"not an int64":     func(s *queen.Step) { s.Incr("n", "text", 1, time.Hour); s.Get(ctx, "n", "text", new(int)) },
		"overflows":        func(s *queen.Step) { s.Incr("n", "k", 1<<62, time.Hour); s.Incr("n", "k", 1<<62, time.Hour) },
		"last write":       func(s *queen.Step) { s.Incr("n", "k", 1, time.Hour, queen.AtMost(1)); s.Delete("n", "k") },
		"is the partition": func(s *queen.Step) { s.Delete("queentest-state", "Default") },
		"state argument":   func(s *queen.Step) { s.Get(ctx, "queentest-state", "Default", new(int)) },
		"no longer held":   func(s *queen.Step) { s.Guard(nil) },
	} {
		recorder := queentest.NewRecorder(t, queen.Delivery{})
		recorder.Seed("n", "text", "a")
		misuse(recorder.Step)
		contains(t, errorOf(recorder.Finish(nil)), text)
	}
}

func TestARecorderReportsTimersDeletionsAndHeaders(t *testing.T) {
	recorder := queentest.NewRecorder(t, queen.Delivery{Group: "g", ID: "copy", ReplayOf: queen.Original{MessageID: "first"}})
	step, headers := recorder.Step, map[string]string{"a": "b"}
	equal(t, step.Key(), "g:first")
	output.StageCancelTimer(step, "c")
	output.StageTimer(step, "b", 2, queen.Timing{Cron: "@daily"}, queen.Headers(headers))
	output.StageTimer(step, "a", 1, queen.Timing{Every: time.Hour, Delay: time.Minute})
	output.Stage(step, 0, queen.Headers(headers))
	step.Put("n", "kept", 1, time.Hour)
	step.Delete("n", "gone")
	step.DeleteState()
	equal(t, must(recorder.Finish(nil)), queentest.Effects{
		Keys: map[string]raw{"n/kept": raw("1"), "n/gone": nil}, DeletesState: true,
		Messages: []queentest.Staged{
			{Queue: "output", Partition: "Default", Data: raw("0"), Headers: headers},
			{Queue: "output", Partition: "Default", Data: raw("1"), TimerKey: "a", Every: time.Hour, Delay: time.Minute},
			{Queue: "output", Partition: "Default", Data: raw("2"), TimerKey: "b", Cron: "@daily", Headers: headers},
			{Queue: "output", TimerKey: "c"},
		},
	})
}
