package main

import (
	"context"
	"encoding/json"
	"os"
	"time"

	"driver/protocol"
	"queen"
)

type worker struct {
	*queen.Worker
	ctx  context.Context
	stop context.CancelFunc
}

func workerCommand(c *command) (any, error) {
	if c.Op == "worker" {
		create := newWorker[unchecked]
		if c.Queue.Schema {
			create = newWorker[checked]
		}
		ctx, stop := context.WithCancel(lookup[client](c.Client).running)
		objects.Store(c.Name, worker{create(c), ctx, stop})
		return nil, nil
	}
	switch w := lookup[worker](c.Worker); c.Op {
	case "worker.run":
		return nil, w.Run(w.ctx)
	case "worker.stop":
		w.stop()
		return nil, nil
	case "worker.health":
		health := w.Health()
		var oldest any
		if health.Running > 0 {
			oldest = health.OldestHandler.Milliseconds()
		}
		return object{
			"healthy": health.Healthy, "state": health.State, "connected": health.Connected, "slots": health.Slots,
			"running": health.Running, "stuck": health.Stuck, "committed": health.Committed, "oldestHandlerMillis": oldest,
		}, nil
	}
	return nil, errUnsupported
}

func newWorker[T payload](c *command) *queen.Worker {
	handle := func(ctx context.Context, m queen.Message[T], step *queen.Step, state *raw) error {
		s, data := scope{ctx, step, state}, unchecked(m.Data).raw
		if c.Handler != "" {
			return s.call(c.Handler, object{"message": describe(m.Delivery, data), "key": step.Key()})
		}
		for _, operation := range protocol.Decode[struct{ Ops []*command }](data).Ops {
			if _, err := s.execute(operation); err != nil {
				return err
			}
		}
		return nil
	}
	if c.AccountState { // This state has a Go type, which declares only one member.
		type account struct {
			Cents int64 `json:"cents"`
		}
		return queen.NewStatefulWorker(c.client(), define[T](c.Queue), c.Group, queen.State[account]{Namespace: c.State.NS, Forever: true},
			func(ctx context.Context, m queen.Message[T], step *queen.Step, state *account) error {
				text := raw(protocol.Must(json.Marshal(state)))
				if err := handle(ctx, m, step, &text); err != nil {
					return err
				}
				return json.Unmarshal(text, state)
			}, workerOptions(c)...)
	}
	if c.State != nil {
		state := queen.State[raw]{Namespace: c.State.NS, Initial: c.State.Initial, Forever: true}
		return queen.NewStatefulWorker(c.client(), define[T](c.Queue), c.Group, state, handle, workerOptions(c)...)
	}
	return queen.NewWorker(c.client(), define[T](c.Queue), c.Group, func(ctx context.Context, m queen.Message[T], step *queen.Step) error {
		return handle(ctx, m, step, nil)
	}, workerOptions(c)...)
}

func workerOptions(c *command) []queen.WorkerOption {
	options := []queen.WorkerOption{queen.Where(c.Where), queen.OnceField(c.OnceField), queen.OnEvent(func(event queen.Event) {
		line := object{"event": event.Kind, "worker": c.Name}
		if event.Message != nil {
			line["data"] = event.Message.Data
		}
		if event.Err != nil {
			line["error"] = event.Err.Error()
		}
		protocol.Write(line)
	})}
	add := func(present bool, option queen.WorkerOption) {
		if present {
			options = append(options, option)
		}
	}
	add(c.Concurrency != 0, queen.Concurrency(c.Concurrency))
	add(c.Batch != 0, queen.Batch(c.Batch))
	add(c.LeaseMs != nil, queen.Lease(c.LeaseMs.or(0)))
	add(c.TimeoutMs != nil, queen.Timeout(c.TimeoutMs.or(0)))
	add(c.GraceMs != nil, queen.Grace(c.GraceMs.or(0)))
	add(c.BackoffMs != nil || c.BackoffMaxMs != nil, queen.Backoff(c.BackoffMs.or(time.Second), c.BackoffMaxMs.or(5*time.Minute)))
	add(c.RetryForever, queen.RetryForever())
	hook := func(ctx context.Context, m queen.Message[raw], cause error, step *queen.Step, state *raw) error {
		return scope{ctx, step, state}.call(c.OnDeadLetter, object{"message": describe(m.Delivery, m.Data), "key": step.Key(), "error": cause.Error()})
	}
	add(c.OnDeadLetter != "" && c.State != nil, queen.OnDeadLetterWithState(hook))
	add(c.OnDeadLetter != "" && c.State == nil, queen.OnDeadLetter(func(ctx context.Context, m queen.Message[raw], cause error, step *queen.Step) error {
		return hook(ctx, m, cause, step, nil)
	}))
	return options
}

var causes = map[error]string{queen.ErrLeaseLost: "lease_lost", queen.ErrTimeout: "timeout", queen.ErrShutdown: "shutdown"}

func (s scope) stepCommand(c *command) (any, error) {
	switch queue := define[raw](c.Queue); c.Op {
	case "step.state":
		return *s.state, nil
	case "step.setState":
		if *s.state = c.Value; string(c.Value) == "null" {
			return nil, s.step.DeleteState()
		}
		return nil, nil
	case "step.push":
		if c.DelayMs != nil {
			return queue.StageDelayed(s.step, c.Data, c.DelayMs.or(0), c.options()...)
		}
		return nil, queue.Stage(s.step, c.Data, c.options()...)
	case "step.schedule":
		return nil, queue.StageTimer(s.step, c.Key, c.Data, queen.Timing{Delay: c.DelayMs.or(0), Every: c.EveryMs.or(0)})
	case "step.cancel":
		return nil, queue.StageCancelTimer(s.step, c.Key)
	case "step.get":
		var value raw
		_, err := s.step.Get(s.ctx, c.NS, c.Key, &value)
		return value, err
	case "step.put":
		return nil, s.step.Put(c.NS, c.Key, c.Value, queen.Forever)
	case "step.delete":
		return nil, s.step.Delete(c.NS, c.Key)
	case "step.incr":
		if c.Max != nil {
			return nil, s.step.Incr(c.NS, c.Key, c.Delta, queen.Forever, queen.AtMost(*c.Max))
		}
		return nil, s.step.Incr(c.NS, c.Key, c.Delta, queen.Forever)
	case "step.once":
		return s.step.Once(s.ctx, c.Key, queen.Forever)
	case "step.guard":
		return nil, s.step.Guard(lookup[*lock](c.Lock).Load())
	case "step.workflow":
		return s.workflowCommand(c)
	case "step.aborted":
		<-s.ctx.Done()
		return causes[context.Cause(s.ctx)], nil
	case "block":
		for _, err := os.Stat(c.Until); err != nil; _, err = os.Stat(c.Until) {
			time.Sleep(20 * time.Millisecond)
		}
		return nil, nil
	}
	return nil, errUnsupported
}
