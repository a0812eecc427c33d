package queen

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"reflect"
	"sync/atomic"
	"time"

	"queen/internal/strictjson"
)

// A Worker leases partitions, and calls a handler for their messages in order. The handler's result
// decides what happens:
//
//   - With nil, its step commits.
//   - With an error or a panic, the message is retried after a backoff, up to the queue's [RetryLimit].
//   - With [NonRetryable], or a payload that does not decode, the message is dead-lettered.
//   - With [RetryAfter], it is delayed without spending a retry.
//
// The handler's context ends early with the cause [ErrLeaseLost], [ErrTimeout] or [ErrShutdown], and
// its step then cannot commit. A handler that ignores its context keeps its slot until it returns.
// After a timeout, the process also starts no other handler of that partition until then.
type Worker struct {
	client *Client
	config workerConfig
	err    error
	engine atomic.Pointer[engine]
}

const defaultGrace = 25 * time.Second

var errNilHandler = errors.New("queen: the worker's handler is nil")

// NewWorker returns a worker for a consumer group. Start it with [Worker.Run].
// The group may be empty if the queue is defined as [Unordered].
func NewWorker[T any](client *Client, queue Queue[T], group string,
	handler func(ctx context.Context, m Message[T], step *Step) error, options ...WorkerOption) *Worker {
	if group == "" && queue.def.options["unordered"] == true {
		group = "__QUEUE_MODE__"
	}
	w := &Worker{client: client, config: workerConfig{
		queue: queue.def, subscription: PopOptions{Group: group},
		concurrency: 8, leaseSeconds: 30, timeout: 5 * time.Minute, grace: defaultGrace,
		handler: func(ctx context.Context, step *Step) error {
			data, err := queue.Decode(step.message.Data)
			if err != nil {
				return err
			}
			message := Message[T]{step.message.Delivery, data}
			message.Headers = maps.Clone(message.Headers)
			return handler(ctx, message, step)
		},
	}}
	switch err := applyOptions(&w.config, options); {
	case client == nil:
		w.err = errors.New("queen: the worker's client is nil")
	case handler == nil:
		w.err = errNilHandler
	default:
		w.err = cmp.Or(err, queue.def.check(), strictjson.CheckFields(reflect.TypeFor[T]()),
			checkName("the worker's consumer group", group), strictjson.CheckStrings(w.config.subscription.Where))
	}
	return w
}

// NewStatefulWorker is like [NewWorker], and also passes the partition's state to the handler.
// Changes to it commit with the step. [Worker.Run] refuses an unordered queue, whose jobs share no partition.
func NewStatefulWorker[T, S any](client *Client, queue Queue[T], group string, state State[S],
	handler func(ctx context.Context, m Message[T], step *Step, state *S) error, options ...WorkerOption) *Worker {
	binding, err := state.bind()
	if handler == nil {
		err = errNilHandler
	}
	withState := func(c *workerConfig) error { c.state, c.stateNamespace = binding, state.Namespace; return err }
	return NewWorker(client, queue, group, func(ctx context.Context, m Message[T], step *Step) error {
		return binding.use(ctx, step, func(state *S) error { return handler(ctx, m, step, state) })
	}, append([]WorkerOption{withState}, options...)...)
}

// Run handles messages until the context ends or the client is closed. It then hands back unstarted
// messages, lets running handlers commit within the [Grace] period, and returns nil. Handlers get
// the values of the context.
//
// Run outlasts any outage, and waits for a cluster below format level 11. It returns an error only for
// a fault of configuration, such as an invalid option or a refused token. It can be called again after
// it has returned.
func (w *Worker) Run(ctx context.Context) error {
	if w.err != nil {
		return w.err
	}
	ctx, done, err := w.client.workers.begin(Outside(ctx))
	if err != nil {
		return err
	}
	defer done()
	previous, current := w.engine.Load(), newEngine(ctx, w.client, &w.config)
	if previous != nil && !previous.stopped.Load() || !w.engine.CompareAndSwap(previous, current) {
		return errors.New("queen: the worker is already running; use Concurrency for more handlers")
	}
	return current.run()
}

// Health describes the worker without sending a request.
func (w *Worker) Health() Health {
	e := w.engine.Load()
	if e == nil {
		return Health{State: "starting", Slots: w.config.concurrency}
	}
	health := e.monitor.snapshot(w.config.timeout)
	_, partitions, subscribed := e.poller.progress()
	health.Slots, health.Busy = w.config.concurrency, min(partitions, w.config.concurrency)
	health.Connected = e.session.connected()
	switch {
	case e.stopped.Load():
		health.State = "stopped"
	case e.stopping.Err() != nil:
		health.State = "stopping"
	case subscribed:
		health.State, health.Healthy = "running", health.Connected && health.Stuck < health.Slots
	default:
		health.State = "starting"
	}
	return health
}
