package queen_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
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

func TestAnEmptyFilterCancelsNoJob(t *testing.T) {
	client := scripted(t, func(http.ResponseWriter, *http.Request) { t.Error("a request was sent") })
	_, err := input.CancelJobs(t.Context(), client, queen.JobFilter{})
	contains(t, err, "CancelAllJobs")
	_, err = input.CancelAllJobs(t.Context(), client, queen.JobWaiting, "")
	contains(t, err, "is empty")
	_, err = input.CancelPartitionJobs(t.Context(), client, "", queen.JobWaiting)
	contains(t, err, "the partition is empty")
	contains(t, errorOf(input.RetryGroupJobs(t.Context(), client, "")), "the group is empty")
}

func TestEveryCancellationOfAPartitionNamesIt(t *testing.T) {
	client := scripted(t, func(response http.ResponseWriter, request *http.Request) {
		var filter queen.JobFilter
		if err := json.NewDecoder(request.Body).Decode(&filter); err != nil || filter.Partition != "ada" {
			t.Errorf("the filter is %v, with the error %v", filter, err)
		}
		fmt.Fprint(response, `{"cancelled":3}`)
	})
	equal(t, fmt.Sprint(input.CancelPartitionJobs(t.Context(), client, "ada")), "3 <nil>")
	equal(t, fmt.Sprint(input.CancelPartitionJobs(t.Context(), client, "ada", queen.JobWaiting, queen.JobRetrying)), "6 <nil>")
}

func TestAStatusAloneSelectsJobsToCancel(t *testing.T) {
	client := scripted(t, func(response http.ResponseWriter, _ *http.Request) { fmt.Fprint(response, `{"cancelled":3}`) })
	equal(t, fmt.Sprint(input.CancelJobs(t.Context(), client, queen.JobFilter{Status: queen.JobScheduled})), "3 <nil>")
}

func TestAnEmptyFilterThatSelectsAllLogsAWarning(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(response http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(response, `{"cancelled":3,"retried":3}`)
	}))
	defer server.Close()
	var logged strings.Builder
	client := must(queen.NewClient([]string{server.URL}, queen.Logger(slog.New(slog.NewTextHandler(&logged, nil)))))
	defer client.Close()
	must(input.CancelAllJobs(t.Context(), client))
	must(input.RetryAllJobs(t.Context(), client))
	must(input.RetryJobs(t.Context(), client, "g"))
	equal(t, logged.String(), "")
	must(input.CancelJobs(t.Context(), client, queen.JobFilter{Status: queen.JobWaiting}))
	must(input.CancelJobs(t.Context(), client, queen.JobFilter{Partition: "ada"}))
	must(input.RetryJobs(t.Context(), client, ""))
	for _, selection := range []string{"every partition", "every status", "every group"} {
		equal(t, strings.Count(logged.String(), selection), 1)
	}
}
