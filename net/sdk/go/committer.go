package queen

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"queen/internal/strictjson"
)

// abandonCommitAfter is within the broker's idempotency window of ten minutes.
const abandonCommitAfter = 5 * time.Minute

// A committer sends a worker's commits to the steps route, which also leases the next batch. Each
// partition's commit is a transaction with its own key and verdict.
type committer struct {
	session  *session
	gatherer *gatherer
	poller   *poller
	fail     func(error)
}

type commit struct {
	plan      *commitPlan
	body      json.RawMessage // has the idempotency key, and never changes
	freesSlot bool
	attempts  attempts
	result    chan commitResult
}

type stepsResponse struct {
	Results []verdict
	Next    batch
}

func (c *committer) commit(plan *commitPlan, freesSlot bool) commitResult {
	if err := plan.checkLimits(); err != nil {
		return rejected{uncommittable{err}}
	}
	plan.body.Key = newID()
	body, err := strictjson.Marshal(&plan.body)
	if err != nil {
		return rejected{uncommittable{err}}
	}
	if client := c.session.client; client.hooks.LostLeases.Take() {
		ack := outcome{status: ackRetry}.ack(&plan.steps[0].message.Delivery)
		if err := client.Do(c.session.halted, "POST", route("transaction"), transactionBody{Operations: []any{ack}}, nil); err != nil {
			c.fail(err)
		}
	}
	call := &commit{plan: plan, body: body, freesSlot: freesSlot, result: make(chan commitResult, 1)}
	c.gatherer.addCommit(call)
	return <-call.result
}

func (c *committer) send(commits []*commit) {
	ctx, cancel := context.WithTimeout(c.session.halted, abandonCommitAfter)
	defer cancel()
	// A test's manual clock would never expire the lease in a dropped response.
	loseResponse := c.session.client.hooks.LostResponses.Take()
	freed := 0
	for _, call := range commits {
		if call.freesSlot && !loseResponse {
			freed++
		}
	}
	next := c.poller.reserveFreed(freed)
	response, err := c.post(ctx, commits, next, loseResponse)
	c.gatherer.finish(len(commits))
	if next != nil {
		c.poller.deliver(next, &response.Next)
	}
	for i, call := range commits {
		switch {
		case err == nil && response.Results[i].Reason != "retry":
			call.result <- call.conclude(&response.Results[i])
		case err == nil || rejection(err, 400, 403, 413) != nil:
			call.result <- c.sendAlone(ctx, call)
		default:
			call.result <- c.abandon(ctx, err)
		}
	}
}

// sendAlone finds out whether a commit is why a shared request was rejected, or gets its missing verdict.
func (c *committer) sendAlone(ctx context.Context, call *commit) commitResult {
	for attempts := 1; ; attempts++ {
		response, err := c.post(ctx, []*commit{call}, nil, false)
		switch denied := rejection(err, 403); {
		case err == nil && response.Results[0].Reason == "retry":
			sleep(ctx, jitter(outageBackoff.after(attempts)))
		case err == nil:
			return call.conclude(&response.Results[0])
		case rejection(err, 400, 403, 413) != nil && call.attempts.inDoubt():
			return uncertain{}
		case rejection(err, 400, 413) != nil:
			return rejected{uncommittable{err}}
		case denied != nil && denied.Code == "scope_denied":
			return scopeDenied{err}
		default:
			return c.abandon(ctx, err)
		}
	}
}

// abandon leaves the messages to the expiry of their lease, which also fences a late commit.
func (c *committer) abandon(ctx context.Context, err error) commitResult {
	if ctx.Err() == nil {
		c.fail(err)
	}
	return leaseLost{err}
}

func (call *commit) conclude(v *verdict) commitResult {
	if !v.Success && call.attempts.inDoubt() {
		return uncertain{}
	}
	return call.plan.classify(v)
}

func (c *committer) post(ctx context.Context, commits []*commit, next *reservation, loseResponse bool) (stepsResponse, error) {
	parts := []json.RawMessage{[]byte(`{"steps":[`)}
	for _, call := range commits {
		parts = append(parts, call.body, []byte(","))
	}
	parts[len(parts)-1] = []byte("]")
	steps := &request{method: "POST", path: route("steps"), hasSteps: true, loseResponse: loseResponse}
	steps.attempts = commits[0].attempts // A commit is repeated only by itself.
	for _, call := range commits {
		for _, step := range call.plan.steps {
			steps.queues = append(steps.queues, step.effects.targets...)
		}
	}
	if next != nil {
		steps.popName = newID()
		pop, err := strictjson.Marshal(next.pop)
		if err != nil {
			return stepsResponse{}, err
		}
		parts = append(parts, []byte(`,"next":`), pop)
	}
	steps.body = slices.Concat(append(parts, []byte("}"))...)
	response, err := fetch(ctx, c.session, steps, func(response *stepsResponse) bool {
		return slices.EqualFunc(commits, response.Results, func(call *commit, v verdict) bool {
			return v.complete() && (!v.Success || len(v.Results) >= call.plan.keyOps)
		})
	})
	if slices.ContainsFunc(response.Results, func(v verdict) bool { return v.Reason == "storage_full" }) {
		c.session.client.router.recordFullDisk(steps.node)
	}
	for i, call := range commits {
		if call.attempts = steps.attempts; err == nil && response.Results[i].Reason == "retry" {
			call.attempts.abandon(time.Now())
		}
	}
	return response, err
}
