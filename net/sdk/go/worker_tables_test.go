package queen

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// workerTable returns the rows of a table of decisions that all SDKs share.
func workerTable(t *testing.T, name string) (rows []string) {
	text, err := os.ReadFile("../../../tests/conformance/golden/worker/" + name + ".txt")
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "#") {
			rows = append(rows, line)
		}
	}
	if len(rows) < 2 {
		t.Fatalf("the table has no rows: %v", err)
	}
	return rows[1:]
}

func scanCells(t *testing.T, row string, cells ...any) {
	if _, err := fmt.Sscan(row, cells...); err != nil {
		t.Fatal(row, err)
	}
}

func policyWith(config workerConfig) *failurePolicy {
	return &failurePolicy{config: &config, random: func() float64 { return 0.5 }, waits: map[string]firstFailure{}}
}

func messageAfter(retryCount int) *rawMessage {
	message := new(rawMessage)
	message.ID, message.RetryCount, message.DeliveryAttempt = "m", retryCount, retryCount+1
	return message
}

func TestAFailedStepGetsTheAckInTheTable(t *testing.T) {
	err := errors.New("no")
	causes := map[string]error{
		"error": err, "unprocessable": uncommittable{err}, "non_retryable": NonRetryable(err), "retry_after": RetryAfter(time.Second, "no"),
		"duplicate": fmt.Errorf("wrapped: %w", &Error{Status: 200, Code: "duplicate"}),
	}
	for _, row := range workerTable(t, "failures") {
		var cause, retry, status, deadLetter string
		var retryCount int
		scanCells(t, row, &cause, &retry, &retryCount, &status, &deadLetter)
		policy := policyWith(workerConfig{retryForever: retry == "forever"})
		got := policy.decide(messageAfter(retryCount), causes[cause], &queueSettings{RetryLimit: 3})
		if string(got.status) != status || got.final != (deadLetter == "yes") {
			t.Errorf("%sgot %+v", row, got)
		}
	}
}

func TestAFailedStepGetsTheDelayInTheTable(t *testing.T) {
	for _, row := range workerTable(t, "backoff") {
		var option, limit, forever string
		var queue queueSettings
		scanCells(t, row, &option, &queue.RetryDelay, &queue.RetryBackoff, &queue.RetryDelayMax, &queue.RetryJitter, &limit, &forever)
		for retryForever, want := range map[bool]string{false: limit, true: forever} {
			policy := policyWith(workerConfig{retryForever: retryForever})
			if option == "own" {
				policy.config.backoff = &backoff{200 * time.Millisecond, time.Second, 2}
			}
			var delays []string
			for _, count := range []int{0, 2, 1999} {
				if ack := policy.decide(messageAfter(count), errors.New("no"), &queue).ack(new(Delivery)); ack.DelayMs != nil {
					delays = append(delays, fmt.Sprint(*ack.DelayMs))
				}
			}
			if got := cmp.Or(strings.Join(delays, ","), "queue"); got != want {
				t.Errorf("%sgot %s, want %s", row, got, want)
			}
		}
	}
}

func TestARollbackGetsTheReactionInTheTable(t *testing.T) {
	for _, row := range workerTable(t, "rollbacks") {
		var reason, condition, want string
		scanCells(t, row, &reason, &condition, &want)
		if got := reactionTo(reason, condition == "version"); string(got) != want {
			t.Errorf("%sgot %s", row, got)
		}
	}
}
