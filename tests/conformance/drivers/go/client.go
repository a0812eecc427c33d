package main

import (
	"context"
	"errors"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"driver/protocol"
	"queen"
)

type client struct {
	*queen.Client
	running context.Context
}

type definition struct {
	Name    string
	Options map[string]raw
	Schema  bool
}

func define[T any](d definition) queen.Queue[T] {
	var options []queen.QueueOption
	for name, value := range d.Options {
		option := queen.QueueSetting(name, value)
		if name == "unordered" && string(value) == "true" { // The SDK reads this one itself.
			option = queen.Unordered()
		}
		options = append(options, option)
	}
	return queen.DefineQueue[T](d.Name, options...)
}

// Payloads are of type checked in a queue with a schema, and unchecked otherwise.
type (
	payload   interface{ ~struct{ raw } }
	unchecked struct{ raw }
	checked   struct{ raw }
)

func (p checked) Validate() error {
	if p.raw[0] != '{' {
		return errors.New("the schema expects an object")
	}
	return nil
}

type item struct {
	Queue         definition
	Data          raw
	Partition     *string
	TransactionID string
	Headers       map[string]string
	DelayMs       *millis
}

func (i item) options() []queen.MessageOption {
	options := []queen.MessageOption{queen.Headers(i.Headers)}
	if i.Partition != nil {
		options = append(options, queen.Partition(*i.Partition))
	}
	if i.TransactionID != "" {
		options = append(options, queen.TransactionID(i.TransactionID))
	}
	if i.DelayMs != nil {
		options = append(options, queen.Delay(i.DelayMs.or(0)))
	}
	return options
}

func describe(message queen.Delivery, data any) object {
	return object{"id": message.ID, "data": data, "partition": message.Partition, "deliveryAttempt": message.DeliveryAttempt}
}

func (c *command) client() *queen.Client { return lookup[client](c.Client).Client }

func (s scope) clientCommand(c *command) (any, error) {
	switch c.Op {
	case "client":
		return nil, createClient(c)
	case "close":
		return nil, c.client().Close()
	case "create":
		return nil, define[raw](c.Queue).Configure(s.ctx, c.client())
	case "push":
		if c.Queue.Schema {
			return push[checked](s.ctx, c)
		}
		return push[unchecked](s.ctx, c)
	case "pop":
		messages, err := define[raw](c.Queue).Pop(s.ctx, c.client(), queen.PopOptions{Group: c.Group, Batch: c.Batch})
		described := []object{}
		for _, message := range messages {
			objects.Store(message.ID, message.Delivery)
			described = append(described, describe(message.Delivery, message.Data))
		}
		return described, err
	case "ack":
		ack, failure := c.client().Ack, errors.New("failed by the scenario")
		if c.Through {
			ack = c.client().AckThrough
		}
		results := map[string]error{"failed": failure, "retry": queen.RetryAfter(0, "retry"), "dlq": queen.NonRetryable(failure)}
		return succeeded(ack(s.ctx, lookup[queen.Delivery](c.Message), results[c.Status]), queen.ErrLeaseLost)
	case "transaction":
		objects.Store(c.Name, newTransaction(s.ctx, c))
		return nil, nil
	case "commit":
		return succeeded(lookup[*queen.Tx](c.Transaction).Commit(s.ctx), queen.ErrAlreadyMarked)
	}
	return nil, errUnsupported
}

func createClient(c *command) error {
	options := []queen.ClientOption{queen.RequestTimeout(c.TimeoutMs.or(30 * time.Second)), queen.RequestBackoff(c.RetryDelayMs.or(time.Second))}
	if c.Impatient {
		options = append(options, queen.RequestAttempts(1), queen.ThrottledAttempts(1))
	}
	running := context.Background()
	if c.HandleSignals { // In Go that is the application's part.
		running, _ = signal.NotifyContext(running, syscall.SIGTERM)
	}
	created, err := c.NewClient(options...)
	objects.Store(c.Name, client{created, running})
	return err
}

func push[T payload](ctx context.Context, c *command) (described []object, err error) {
	var items []queen.Item[T]
	for _, each := range c.Items {
		items = append(items, queen.Item[T]{Data: T{each.Data}, Options: each.options()})
	}
	results, err := define[T](c.Queue).PushBatch(ctx, c.client(), items)
	for _, result := range results {
		described = append(described, object{"duplicate": result.Duplicate, "jobName": result.JobName})
	}
	return described, err
}

func newTransaction(ctx context.Context, c *command) *queen.Tx {
	tx := c.client().NewTx(ctx)
	ack := tx.Ack
	if c.Through {
		ack = tx.AckThrough
	}
	for _, id := range c.Acks {
		ack(lookup[queen.Delivery](id), nil)
	}
	for _, each := range c.Pushes {
		define[raw](each.Queue).Stage(tx, each.Data, each.options()...)
	}
	if c.Incr != nil {
		tx.Incr(c.Incr.NS, c.Incr.Key, 1, queen.Forever)
	}
	if c.Once != nil {
		tx.Once(c.Once.NS, c.Once.Key, queen.Forever)
	}
	if c.Guard != "" {
		tx.Guard(lookup[*lock](c.Guard).Load())
	}
	if c.Strict {
		tx.Strict()
	}
	return tx
}

func (s scope) jobCommand(c *command) (result any, err error) {
	query := queen.JobQuery{Group: c.Group, Status: queen.JobStatus(c.Status), Limit: c.Limit, After: c.After}
	if c.Partition != nil {
		query.Partition = *c.Partition
	}
	switch queue := define[raw](c.Queue); c.Op {
	case "job.status":
		return nullIfMissing(queue.Job(s.ctx, c.client(), c.Job))
	case "job.cancel":
		status, changed, err := queue.CancelJob(s.ctx, c.client(), c.Job)
		return nullIfMissing(object{"status": status, "changed": changed}, err)
	case "job.retry":
		return queue.RetryJob(s.ctx, c.client(), c.Group, c.Job)
	case "job.replay":
		return queue.ReplayJob(s.ctx, c.client(), c.Group, c.Job)
	case "jobs.cancel":
		var statuses []queen.JobStatus
		if query.Status != "" {
			statuses = append(statuses, query.Status)
		}
		if c.Partition == nil {
			return queue.CancelAllJobs(s.ctx, c.client(), statuses...)
		}
		return queue.CancelPartitionJobs(s.ctx, c.client(), *c.Partition, statuses...)
	case "jobs.schedule":
		return nil, queue.Schedule(s.ctx, c.client(), c.Key, raw("1"), queen.Timing{Cron: "@yearly"})
	case "jobs.unschedule":
		return queue.CancelTimer(s.ctx, c.client(), c.Key)
	case "jobs.limit":
		return nil, queue.EnsureFlow(s.ctx, c.client(), c.Group, queen.FlowPolicy{Concurrency: c.Limit})
	case "jobs.retry":
		if c.Group == "" {
			return queue.RetryAllJobs(s.ctx, c.client())
		}
		return queue.RetryGroupJobs(s.ctx, c.client(), c.Group)
	case "jobs":
		return queue.Jobs(s.ctx, c.client(), query)
	}
	return nil, errUnsupported
}

func nullIfMissing(result any, err error) (any, error) {
	if errors.Is(err, queen.ErrNotFound) {
		return nil, nil
	}
	return result, err
}

// A lock holds the latest tenure.
type lock struct {
	atomic.Pointer[queen.Lock]
	created *command
}

func (s scope) lockCommand(c *command) (any, error) {
	if c.Op == "lock" {
		objects.Store(c.Name, &lock{created: c})
		return nil, nil
	}
	l := lookup[*lock](c.Lock)
	switch c.Op {
	case "lock.renew":
		return succeeded(l.Load().Renew(s.ctx), queen.ErrLockNotHeld)
	case "lock.release":
		return succeeded(l.Load().Release(s.ctx), queen.ErrLockNotHeld)
	}
	acquire := l.created.client().TryLock
	if c.Wait {
		acquire = l.created.client().Lock
	}
	tenure, err := acquire(s.ctx, l.created.Key, l.created.TTLMs.or(0))
	if err == nil {
		if l.Store(tenure); c.Op == "lock.run" {
			err = tenure.Run(s.ctx, func(context.Context) error { return s.call(c.Body, object{}) })
		}
	}
	return succeeded(err, queen.ErrLocked)
}

func (c *command) text(index int) string { return *protocol.Decode[string](c.Args[index]) }

func (s scope) workflowCommand(c *command) (any, error) {
	if c.Op == "workflow" {
		objects.Store(c.Name, c)
		return nil, nil
	}
	created := lookup[*command](c.Workflow)
	workflow, client := queen.DefineWorkflow[raw, raw](created.WorkflowName), created.client()
	switch c.Op + " " + c.Method {
	case "workflow.call start":
		started, err := workflow.Start(s.ctx, client, c.text(0), c.Args[1])
		return object{"started": started}, err
	case "workflow.call execute":
		return workflow.Execute(s.ctx, client, c.text(0), c.Args[1])
	case "workflow.call signal":
		return nil, workflow.Signal(s.ctx, client, c.text(0), c.text(1), c.Args[2])
	case "workflow.call result":
		return workflow.Result(s.ctx, client, c.text(0))
	case "workflow.call status":
		run, err := workflow.Status(s.ctx, client, c.text(0))
		return nullIfMissing(object{"status": run.Status}, err)
	case "workflow.call cancel":
		return nil, workflow.Cancel(s.ctx, client, c.text(0))
	case "step.workflow cancel":
		return nil, workflow.StageCancel(s.step, c.text(0))
	case "step.workflow start":
		return nil, workflow.StageStart(s.step, c.text(0), c.Args[1])
	case "step.workflow signal":
		return nil, workflow.StageSignal(s.step, c.text(0), c.text(1), c.Args[2])
	}
	return nil, errUnsupported
}
