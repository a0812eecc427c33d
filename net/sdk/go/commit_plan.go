package queen

import (
	"fmt"
	"sort"
)

// The broker's limits for one transaction.
const (
	maxKVOperations = 64
	maxTimers       = 256
	maxCommitBytes  = 4 << 20
)

// A commitPlan is the transaction for consecutive steps of one partition.
type commitPlan struct {
	steps []*finishedStep
	// body.KV has keyOps operations of the steps, then a check for each of guards and claimChecks.
	body        transactionBody
	keyOps      int
	guards      []*Lock
	claimChecks []keyID
	firstKV     int // the index of body.KV[0] in a verdict
	bytes       int
}

// A planner turns finished steps into transactions within the broker's limits.
type planner struct {
	version     func(keyID) (version int64, wasRead bool)
	checksClaim func(keyID) bool
}

// plan takes the longest prefix of steps that fits, or the first step if none does.
func (p planner) plan(steps []*finishedStep) *commitPlan {
	var best *commitPlan
	fits := func(count int) bool {
		plan := p.merge(steps[:count])
		if count > 1 && (plan == nil || plan.checkLimits() != nil) {
			return false
		}
		best = plan
		return true
	}
	if !fits(len(steps)) {
		sort.Search(len(steps)-1, func(i int) bool { return !fits(i + 1) })
	}
	return best
}

// merge returns nil if the writes of the steps to one key cannot collapse.
func (p planner) merge(steps []*finishedStep) *commitPlan {
	merged := &steps[0].effects
	if len(steps) > 1 {
		merged = new(effects)
		for _, step := range steps {
			if merged.absorb(&step.effects) != nil {
				return nil
			}
		}
	}
	plan := &commitPlan{steps: steps, guards: merged.guards}
	body := &plan.body
	// One ack completes all successes. That is safe because a partition commits its steps in order,
	// and discards those behind a rollback.
	successes := steps
	if plan.last().status != ackCompleted {
		successes = steps[:len(steps)-1]
	}
	if len(successes) > 0 {
		last := successes[len(successes)-1]
		ack := last.ack(&last.message.Delivery)
		ack.Through = len(successes) > 1
		body.Operations = append(body.Operations, ack)
	}
	if last := plan.last(); last.status != ackCompleted {
		body.Operations = append(body.Operations, last.ack(&last.message.Delivery))
	}
	plan.firstKV = len(body.Operations) + len(merged.pushes)
	if len(merged.pushes) > 0 {
		body.Operations = append(body.Operations, pushOp{"push", merged.pushes})
	}
	for _, push := range merged.pushes {
		plan.bytes += push.size()
	}
	for _, timer := range merged.timers {
		body.Timers = append(body.Timers, timer)
		plan.bytes += len(timer.Data)
	}
	p.addKeys(plan, merged.keys)
	return plan
}

func (p planner) addKeys(plan *commitPlan, keys map[keyID]*kvOp) {
	kv := make([]kvOp, 0, len(keys)+1)
	for id, write := range keys {
		switch version, wasRead := p.version(id); {
		case !wasRead && write == nil:
		case !wasRead:
			kv = append(kv, *write)
		case write == nil, write.Op == "delete" && version == 0: // That delete would roll back.
			kv = append(kv, checkOp(id, version))
		case write.Op == "incr":
			kv = append(kv, checkOp(id, version), *write)
		default:
			conditional := *write
			conditional.Expect = &version
			kv = append(kv, conditional)
		}
		if write != nil {
			plan.bytes += len(write.Value)
			if p.checksClaim(id) {
				plan.claimChecks = append(plan.claimChecks, id)
			}
		}
	}
	// The broker reports the first failure. A stale read must come before a bound that it may have caused.
	sort.SliceStable(kv, func(i, j int) bool { return kv[i].Op != "incr" && kv[j].Op == "incr" })
	plan.keyOps = len(kv)
	for _, lock := range plan.guards {
		kv = append(kv, lock.guard())
	}
	if len(plan.steps) == 1 { // A step that fits the limit without these checks must still commit.
		plan.claimChecks = plan.claimChecks[:min(len(plan.claimChecks), max(0, maxKVOperations-len(kv)))]
	}
	for _, id := range plan.claimChecks {
		kv = append(kv, checkOp(claimID(id), 0))
	}
	plan.body.KV = kv
}

func (p *commitPlan) last() *finishedStep { return p.steps[len(p.steps)-1] }

func (p *commitPlan) checkLimits() error {
	const format = "queen: step too large: %d %s exceed the limit of %d"
	switch {
	case len(p.body.KV) > maxKVOperations:
		return fmt.Errorf(format, len(p.body.KV), "KV operations", maxKVOperations)
	case len(p.body.Timers) > maxTimers:
		return fmt.Errorf(format, len(p.body.Timers), "timers", maxTimers)
	case p.bytes > maxCommitBytes:
		return fmt.Errorf(format, p.bytes, "bytes", maxCommitBytes)
	}
	return nil
}

// onlyAck reports whether the plan is a negative ack and nothing else, so that no simpler one exists.
func (p *commitPlan) onlyAck() bool {
	return len(p.steps) == 1 && p.last().status != ackCompleted && !p.last().compensates && p.keyOps == 0
}

// A commitResult is one of the types below.
type commitResult interface{ isCommitResult() }

type (
	committed struct{ *verdict }
	leaseLost struct{ err error }
	// A conflict means that a key changed after it was read, or that another step has claimed it.
	conflict struct {
		id      keyID
		claimed bool
	}
	// noSpace means that a queue or the disk is full. The same commit can succeed later.
	noSpace struct{ *verdict }
	// rejected means that one of the steps cannot commit.
	rejected    struct{ err error }
	guardFailed struct {
		lock  *Lock
		guard kvOp
	}
	// uncertain is a rollback while an earlier attempt may still be in flight, so the lease must end.
	uncertain struct{}
	// scopeDenied means that the token lacks one of the names.
	scopeDenied struct{ err error }
)

func (committed) isCommitResult()   {}
func (leaseLost) isCommitResult()   {}
func (conflict) isCommitResult()    {}
func (noSpace) isCommitResult()     {}
func (rejected) isCommitResult()    {}
func (guardFailed) isCommitResult() {}
func (uncertain) isCommitResult()   {}
func (scopeDenied) isCommitResult() {}

func (p *commitPlan) classify(v *verdict) commitResult {
	if v.Success {
		return committed{v}
	}
	cause := p.causeOf(v)
	_, conflicts := cause.(conflict)
	switch reactionTo(v.Reason, conflicts) {
	case dropLease:
		return leaseLost{v.rollback()}
	case waitForSpace:
		return noSpace{v}
	case unprocessable:
		return rejected{uncommittable{v.rollback()}}
	}
	return cause
}

// causeOf names the operation whose condition failed, if one did.
func (p *commitPlan) causeOf(v *verdict) commitResult {
	index := v.FailedIndex - p.firstKV
	switch guard := index - p.keyOps; {
	case v.Reason != "kv_precondition" || index < 0 || index >= len(p.body.KV):
		return rejected{v.rollback()}
	case guard >= len(p.guards):
		return conflict{p.claimChecks[guard-len(p.guards)], true}
	case guard >= 0:
		return guardFailed{p.guards[guard], p.body.KV[index]}
	case p.body.KV[index].Op == "incr":
		return rejected{fmt.Errorf("queen: Incr of key %q: %w", p.body.KV[index].keyID, v.rollback())}
	}
	return conflict{p.body.KV[index].keyID, false}
}
