package queen

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"queen/internal/testhook"
)

// An engine is one call of Worker.Run. It connects the worker's parts, and stops them in order.
type engine struct {
	client *Client
	config *workerConfig

	// A stop ends stopping at once, handlers after the grace period, and session.halted last.
	stopping, handlers context.Context
	stop, halt         context.CancelFunc
	cancelHandlers     context.CancelCauseFunc
	fatal              atomic.Pointer[error]
	stopped            atomic.Bool

	monitor   monitor
	session   session
	gatherer  gatherer
	reader    reader
	committer committer
	poller    poller
	failures  failurePolicy
	slots     slots
	expiries  expiryHistory

	queue            atomic.Pointer[queueSettings]
	checkedUnordered sync.Once
}

func newEngine(ctx context.Context, client *Client, config *workerConfig) *engine {
	e := &engine{client: client, config: config}
	e.session = session{client: client, emit: e.monitor.emit}
	e.stopping, e.stop = context.WithCancel(ctx)
	e.handlers, e.cancelHandlers = context.WithCancelCause(context.WithoutCancel(ctx))
	e.session.halted, e.halt = context.WithCancel(context.Background())
	e.monitor = monitor{
		onEvent: config.onEvent, log: client.config.log.With("queue", config.queue.name, "group", config.subscription.Group),
		totals: map[EventKind]int64{}, handlers: map[*Step]time.Time{},
	}
	e.gatherer = gatherer{sendReads: e.reader.send, sendCommits: e.committer.send}
	e.reader = reader{&e.session, &e.gatherer}
	e.committer = committer{&e.session, &e.gatherer, &e.poller, e.fail}
	e.poller = poller{
		config: config, session: &e.session, gatherer: &e.gatherer, stopping: e.stopping,
		fail: e.fail, wake: make(chan struct{}, 1),
		process: func(leased *batch, partitions [][]*rawMessage) { startLease(e, leased, partitions) },
	}
	e.failures = failurePolicy{config: config, random: rand.Float64, waits: map[string]firstFailure{}}
	e.slots = slots{semaphore: make(semaphore, config.concurrency), stopping: e.stopping}
	return e
}

func (e *engine) run() error {
	observed := &testhook.Worker{
		Queue: e.config.queue.name, Subscription: e.config.subscription.subscription().values(),
		Progress: func() (int, bool) {
			batches, partitions, subscribed := e.poller.progress()
			return batches, subscribed && partitions == 0
		},
	}
	e.client.hooks.Workers.Store(observed, nil)
	defer e.client.hooks.Workers.Delete(observed)
	if e.configure(e.stopping, "define") {
		e.warnAboutQueue()
		e.poller.run()
	}
	e.drain()
	e.stopped.Store(true)
	if err := e.fatal.Load(); err != nil {
		return *err
	}
	return nil
}

func (e *engine) drain() {
	draining, drained := context.WithCancel(context.Background())
	go func() {
		e.poller.work.Wait()
		drained()
	}()
	sleep(draining, e.config.grace)
	e.cancelHandlers(ErrShutdown)
	sleep(draining, releaseTimeout)
	e.halt()
	<-draining.Done()
}

// fail stops the worker because of a fault of configuration.
func (e *engine) fail(err error) {
	e.fatal.CompareAndSwap(nil, &err)
	e.stop()
}

// configure sends the queue's definition and keeps the stored options. It reports success.
func (e *engine) configure(ctx context.Context, mode string) bool {
	settings, err := e.config.queue.configure(ctx, &e.session, mode)
	if err == nil && settings.Unordered && e.config.stateNamespace != "" {
		err = fmt.Errorf("queen: queue %q is a job queue, where each job has its own partition, so state would start empty every time; "+
			"use NewWorker with Step.Get and Step.Put", e.config.queue.name)
	}
	if err == nil {
		e.queue.Store(settings)
		e.client.createdQueues.add(e.config.queue.name)
	} else if ctx.Err() == nil {
		e.fail(err)
	}
	return err == nil
}

func (e *engine) refreshQueue(ctx context.Context) bool { return e.configure(ctx, "create") }

func (e *engine) warnAboutQueue() {
	queue := e.queue.Load()
	warn := func(text string) { e.client.warnOnce(text, "queue", e.config.queue.name) }
	if e.config.retryForever && queue.DeliveryLimit > 0 {
		warn("the queue has a DeliveryLimit, which dead-letters after crashes despite RetryForever")
	}
	if !queue.DeadLetterQueue && !queue.DLQAfterMaxRetries {
		warn("the queue keeps no dead letters, so a message that exhausts its retries is dropped")
	}
}

// slots limit the partitions in progress. A batch that came with a commit is leased even if that
// commit rolls back, so some of its partitions may have to wait for a slot.
type slots struct {
	semaphore
	stopping context.Context

	mu     sync.Mutex
	waits  context.Context
	cancel context.CancelFunc
}

// admission returns the context in which the partitions of a new batch wait.
func (s *slots) admission() context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waits == nil {
		s.waits, s.cancel = context.WithCancel(s.stopping)
	}
	return s.waits
}

// dismiss ends those waits, because a partition keeps its slot for an unknown time.
func (s *slots) dismiss() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waits != nil {
		s.cancel()
		s.waits = nil
	}
}
