package queen

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"queen/internal/bridge"
)

// A stepRunner turns one partition's messages into finished steps, by calling the handler and the
// dead-letter hook. Each call has its own goroutine, so that it can be abandoned.
type stepRunner struct {
	engine *engine
	ctx    context.Context
	ledger *ledger
	// await blocks until the channel is closed, and commits earlier steps meanwhile.
	await func(<-chan struct{})
	spans map[*rawMessage]span // of steps that have not committed yet
	locks []*Lock              // to release once the latest step is decided

	running  atomic.Int32
	returned sync.WaitGroup
}

type span struct {
	ctx context.Context
	end func(outcome string, err error)
}

// An execution is the result of one call of application code.
type execution struct {
	effects   effects
	err       error
	cancelled bool // through no fault of the message
}

func (r *stepRunner) isRunning() bool { return r.running.Load() > 0 }

func (r *stepRunner) handle(message *rawMessage) *finishedStep {
	r.startSpan(message)
	switch result := r.execute(message, r.engine.config.handler, false); {
	case result.cancelled:
		return handBack(message, 0)
	case result.err != nil:
		return r.fail(message, result.err, result.effects)
	default:
		return &finishedStep{message: message, outcome: outcomeOf(nil), effects: result.effects}
	}
}

// fail decides the ack of a failure, which depends on reads, and runs the hook before a dead letter.
func (r *stepRunner) fail(message *rawMessage, cause error, reads effects) *finishedStep {
	e, hook := r.engine, r.engine.config.onDeadLetter
	if errors.Is(cause, bridge.ErrInboxConflict) {
		hook = nil // The message's work may have succeeded, so nothing must compensate for it.
	}
	// The hook must run before the broker's limit is reached, and an operator may have changed it.
	if hook != nil && !e.refreshQueue(r.ctx) {
		return handBack(message, 0)
	}
	decision := e.failures.decide(message, cause, e.queue.Load())
	if hook == nil || !decision.final {
		return &finishedStep{message: message, outcome: decision, effects: reads}
	}
	result := r.execute(message, func(ctx context.Context, step *Step) error {
		step.cause = cause
		return hook(ctx, cause, step)
	}, true)
	if result.cancelled {
		return handBack(message, 0)
	}
	reason := cause
	if errors.Is(result.err, bridge.ErrHookConflict) {
		// No retry ends a conflict of the hook, so the dead letter must say what is missing.
		reason = fmt.Errorf("%s; the handler failed with: %w", describeError(result.err), cause)
	} else if result.err != nil && !outcomeOf(result.err).final {
		return r.failHook(message, result.err)
	}
	for id := range reads.keys {
		result.effects.addRead(id)
	}
	return &finishedStep{message, outcome{status: ackDeadLetter, err: reason}, result.effects, result.err == nil}
}

// failHook keeps the message, which must not be dead-lettered without the hook's effects.
func (r *stepRunner) failHook(message *rawMessage, cause error) *finishedStep {
	err := fmt.Errorf("queen: OnDeadLetter failed: %w", cause)
	return &finishedStep{message: message, outcome: r.engine.failures.wait(message, err, r.engine.queue.Load())}
}

func (r *stepRunner) execute(message *rawMessage, code stepFunc, compensates bool) execution {
	r.releaseLocks() // The hook may need those of the failed handler.
	e, parent := r.engine, r.ctx
	if span, traced := r.spans[message]; traced {
		parent = span.ctx
	}
	ctx, cancel := context.WithTimeoutCause(context.WithValue(parent, inHandlerKey{}, true), e.config.timeout, ErrTimeout)
	step := &Step{
		message: message, ledger: r.ledger, session: &e.session,
		stateID: keyID{e.config.stateNamespace, message.Partition}, compensates: compensates,
		hasHook: e.config.onDeadLetter != nil,
	}
	if step.hasHook {
		step.renewLease = func() error {
			return e.client.Renew(ctx, message.Delivery, time.Duration(e.config.leaseSeconds)*time.Second)
		}
	}
	step.from = origin{context.WithValue(ctx, stepKey{}, step), e.client, message.Partition}
	if e.queue.Load().Unordered {
		// A job's own partition would give the output one partition per job, or ever longer names.
		step.from.partition = message.producerPartition()
	}
	var result execution
	returned := make(chan struct{})
	r.running.Add(1)
	r.returned.Add(1)
	go r.call(code, step, func(finished execution) {
		result = finished
		close(returned)
		r.running.Add(-1)
		r.returned.Done()
		cancel()
	})
	r.await(ctx.Done())
	if context.Cause(ctx) == ErrTimeout {
		overdue.add(e.partitionKey(message), returned)
	}
	step.mu.Lock()
	r.locks = step.releases
	step.mu.Unlock()
	// The first cause decides, so a step whose context ended before its handler never commits.
	switch cause := context.Cause(ctx); {
	case cause == ErrTimeout && !step.waitedForOutage():
		return execution{err: fmt.Errorf("%w after %v", ErrTimeout, e.config.timeout)}
	case cause != context.Canceled:
		return execution{cancelled: true}
	}
	if err := e.client.createQueues(r.ctx, &e.session, result.effects.targets...); err != nil {
		return execution{result.effects.reads(), err, r.ctx.Err() != nil}
	}
	return result
}

func (r *stepRunner) releaseLocks() {
	for _, lock := range r.locks {
		lock.releaseOrWarn(r.engine.stopping)
	}
	r.locks = nil
}

func (r *stepRunner) call(code stepFunc, step *Step, deliver func(execution)) {
	monitor := &r.engine.monitor
	monitor.handlerStarted(step)
	var err error
	returned := false
	defer func() {
		if !returned {
			failure := &PanicError{recover(), string(debug.Stack())}
			if failure.Value == nil {
				failure.Value = "the handler called runtime.Goexit"
			}
			monitor.log.Error("queen: a handler panicked", "message", step.message.ID, "panic", failure.Value, "stack", failure.Stack)
			err = failure
		}
		staged, err := step.finish(err)
		monitor.handlerReturned(step)
		deliver(execution{effects: staged, err: err})
	}()
	if err = code(step.from.ctx, step); err != nil {
		describeError(err) // A nil pointer in an error panics here, where that is recovered.
	}
	returned = true
}

func (r *stepRunner) startSpan(message *rawMessage) {
	tracer := r.engine.client.config.tracer
	if tracer == nil {
		return
	}
	r.endSpan(message, "conflict", nil)
	if r.spans == nil {
		r.spans = map[*rawMessage]span{}
	}
	r.engine.monitor.protect("Tracer", func() {
		traced, end := tracer.StartStep(r.ctx, message.Delivery)
		// Only the worker may end a handler's context, so the tracer contributes just its values.
		ctx, cancel := context.WithCancelCause(context.WithoutCancel(traced))
		context.AfterFunc(r.ctx, func() { cancel(context.Cause(r.ctx)) })
		r.spans[message] = span{ctx, end}
	})
}

func (r *stepRunner) endSpan(message *rawMessage, outcome string, err error) {
	if span, traced := r.spans[message]; traced {
		delete(r.spans, message)
		r.engine.monitor.protect("Tracer", func() { span.end(outcome, err) })
	}
}
