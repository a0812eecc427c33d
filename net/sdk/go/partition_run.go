package queen

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// lingerTime is how long a finished step waits to share its commit with the following ones.
const lingerTime = 50 * time.Millisecond

var (
	errNotRenewed  = errors.New("it could not be renewed")
	errAckRejected = errors.New("the ack was rejected")
)

// A partitionRun handles one partition's leased messages in order, and commits their steps. All of
// it but cancel belongs to one goroutine.
type partitionRun struct {
	engine     *engine
	messages   []*rawMessage
	ctx        context.Context
	cancel     context.CancelCauseFunc
	ledger     ledger
	runner     stepRunner
	contention contention

	suspect   bool
	isolation *isolation // a suspect starts no handler without it
	hasSlot   bool
	ended     bool
	committed int
	// generation rises when pending steps are discarded, which also invalidates the running one.
	generation int
	// singly makes each step commit before the next handler starts.
	singly       bool
	linger       <-chan time.Time
	guardResends int
	// rejection is why the next message's commit failed, until the dead-letter hook can run.
	rejection error
	// stalled is the message whose step waits for free space.
	stalled *rawMessage
}

func newPartitionRun(e *engine, messages []*rawMessage, markers *markerCache) *partitionRun {
	p := &partitionRun{engine: e, messages: messages}
	p.ctx, p.cancel = context.WithCancelCause(e.handlers)
	p.ledger = ledger{reader: &e.reader, network: make(semaphore, 1), stored: map[keyID]storedKey{}, ahead: readAhead{messages, markers, 0}}
	p.runner = stepRunner{engine: e, ctx: p.ctx, ledger: &p.ledger, await: p.await}
	p.contention = contention{session: &e.session}
	return p
}

func (p *partitionRun) run() {
	p.hasSlot = true
	for !p.ended {
		if len(p.contention.wanted) > 0 {
			ctx, cancel := withEndOf(p.ctx, p.engine.stopping)
			p.contention.acquire(ctx)
			cancel()
			p.ledger.invalidate()
		}
		generation, startedAt := p.generation, time.Now()
		step := p.produce(p.messages[p.committed+len(p.ledger.pending)])
		p.contention.longestRun = max(p.contention.longestRun, time.Since(startedAt))
		if generation == p.generation && !p.ended {
			p.add(step)
		}
		p.contention.release()
		p.runner.releaseLocks()
	}
	for message := range p.runner.spans {
		p.runner.endSpan(message, "lease_lost", nil)
	}
}

// handBack releases all messages without running them.
func (p *partitionRun) handBack(delay time.Duration) {
	p.add(handBack(p.messages[0], delay))
}

func (p *partitionRun) leaveQuarantine() {
	if p.isolation != nil {
		suspects.leave(p.isolation)
		p.isolation = nil
	}
}

func (p *partitionRun) produce(message *rawMessage) *finishedStep {
	rejection := p.rejection
	p.rejection = nil
	switch {
	case p.engine.stopping.Err() != nil, p.ctx.Err() != nil, p.suspect && p.isolation == nil:
		return handBack(message, 0)
	case rejection != nil:
		return p.runner.fail(message, rejection, effects{})
	case overdue.blocks(p.ctx, p.engine.partitionKey(message)):
		return handBack(message, overdueDelay)
	}
	return p.runner.handle(message)
}

func (p *partitionRun) await(done <-chan struct{}) {
	select {
	case <-done:
	case <-p.linger:
		p.flush()
		<-done
	}
}

func (p *partitionRun) add(step *finishedStep) {
	p.engine.gatherer.progressed.Store(true)
	p.ledger.setPending(append(p.ledger.pending, step))
	if p.singly || len(p.runner.locks) > 0 || step.endsBatch() || p.isLast(step) {
		p.flush()
	} else if p.linger == nil {
		p.linger = time.After(lingerTime)
	}
}

func (p *partitionRun) isLast(step *finishedStep) bool {
	return step.status != ackCompleted || step.message == p.messages[len(p.messages)-1]
}

// flush returns when no step is pending, or the run has ended.
func (p *partitionRun) flush() {
	p.linger = nil
	for len(p.ledger.pending) > 0 && !p.ended {
		steps := p.ledger.pending
		if p.singly {
			steps = steps[:1]
		}
		p.ledger.network <- struct{}{}
		plan := planner{p.ledger.version, p.contention.checksClaim}.plan(steps)
		result := p.commit(plan)
		if success, ok := result.(committed); ok {
			p.ledger.advance(plan, success.verdict)
		}
		p.ledger.network.release()
		p.apply(plan, result)
	}
}

func (p *partitionRun) commit(plan *commitPlan) commitResult {
	if context.Cause(p.ctx) == ErrLeaseLost {
		return leaseLost{errNotRenewed}
	}
	for _, op := range plan.body.KV[:plan.keyOps] {
		if op.Op != "check" && p.contention.takenByOther(op.keyID) {
			return conflict{id: op.keyID}
		}
	}
	freesSlot := p.hasSlot && p.isLast(plan.last()) && p.stalled != plan.steps[0].message && !p.runner.isRunning()
	return p.engine.committer.commit(plan, freesSlot)
}

func (p *partitionRun) apply(plan *commitPlan, result commitResult) {
	switch result := result.(type) {
	case committed:
		p.onCommitted(plan, result.DeadLettered > 0)
	case leaseLost:
		p.lose(result.err)
	case conflict:
		p.singly = true
		p.contention.recordConflict(result)
		p.replacePending()
		p.ledger.invalidate()
	case noSpace:
		p.onNoSpace(plan, result.rollback())
	case rejected:
		p.onRejected(plan, result.err)
	case guardFailed:
		if p.guardResends++; p.guardResends > maxGuardResends || !result.lock.renewedSince(p.ctx, result.guard) {
			p.onRejected(plan, result.lock.notHeld())
		}
	case scopeDenied:
		p.engine.fail(result.err)
		p.giveUp(plan, result.err)
	case uncertain:
		p.giveUp(plan, errAckRejected)
	}
}

func (p *partitionRun) onCommitted(plan *commitPlan, deadLettered bool) {
	p.committed += len(plan.steps)
	p.guardResends = 0
	p.contention.recordCommit(plan)
	for _, step := range plan.steps {
		event := Event{Message: step.message, Err: step.err}
		switch {
		case step.status == ackCompleted:
			event.Kind = EventCommitted
		case step.err == nil:
			p.runner.endSpan(step.message, "handed_back", nil)
			continue
		case deadLettered || step.status == ackDeadLetter:
			event.Kind = EventDeadLettered
			p.engine.session.recordStack(&step.message.Delivery, step.err)
		default:
			event.Kind, event.Delay = EventRetried, step.delay
		}
		p.runner.endSpan(step.message, string(event.Kind), step.err)
		p.engine.monitor.emit(event)
	}
	if p.isLast(plan.last()) {
		p.end()
	}
}

func (p *partitionRun) onRejected(plan *commitPlan, err error) {
	p.singly = true // That finds the step which is at fault.
	switch step := plan.steps[0]; {
	case len(plan.steps) > 1:
	case plan.onlyAck():
		p.lose(err)
	case step.compensates:
		p.replacePending(p.runner.failHook(step.message, err))
	case step.status == ackDeadLetter: // Only its reads can be at fault, and any hook has declined.
		p.replacePending(&finishedStep{message: step.message, outcome: step.outcome})
	case p.engine.config.onDeadLetter == nil:
		p.replacePending(p.runner.fail(step.message, err, effects{}))
	default:
		// The hook runs like a handler, so it waits until a later message's handler has returned.
		p.rejection = err
		p.replacePending()
	}
}

// onNoSpace keeps the step, so that its handler need not run again and no retry is spent.
func (p *partitionRun) onNoSpace(plan *commitPlan, err error) {
	p.singly = true // The steps before the one that needs space can commit.
	if len(plan.steps) > 1 {
		return
	}
	if p.ctx.Err() != nil {
		p.giveUp(plan, err)
		return
	}
	if message := plan.steps[0].message; p.stalled != message {
		p.stalled = message
		p.engine.monitor.emit(Event{Kind: EventQueueFull, Message: message, Err: err})
	}
	// The wait holds nothing that another handler may need, because that handler may free the space.
	p.engine.slots.dismiss()
	if !p.runner.isRunning() {
		p.leaveQuarantine()
	}
	p.contention.release()
	sleep(p.ctx, jitter(1250*time.Millisecond))
}

// giveUp ends the lease without spending a retry.
func (p *partitionRun) giveUp(plan *commitPlan, err error) {
	if plan.onlyAck() {
		p.lose(err)
	} else {
		p.replacePending(handBack(plan.steps[0].message, 0))
	}
}

func (p *partitionRun) replacePending(steps ...*finishedStep) {
	p.generation++
	p.ledger.setPending(steps)
}

func (p *partitionRun) lose(cause error) {
	p.end()
	err := fmt.Errorf("%w: %w", ErrLeaseLost, cause)
	for _, message := range p.messages[p.committed:] {
		p.engine.monitor.emit(Event{Kind: EventLeaseLost, Message: message, Err: err})
	}
}

func (p *partitionRun) end() {
	p.ended = true
	p.cancel(ErrLeaseLost)
}
