package queen

import (
	"fmt"
	"math"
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
	plan := retryPlan{notBefore: make([]time.Time, 2), maxFailures: 10, onFailure: outageBackoff}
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
	routes.recordResponse(0, "", "", false, time.Unix(11, 0))
	if routes.abandon(0, time.Unix(10, 0)); attempt.Err() != nil {
		t.Fatal("the attempt was cancelled although its node had responded")
	}
	routes.beginSilenceCheck(0, time.Unix(22, 0)) // An overlapping check is not a response.
	if routes.abandon(0, time.Unix(20, 0)); attempt.Err() == nil {
		t.Error("the attempt still waits at a silent node")
	}
}
