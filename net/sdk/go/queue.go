package queen

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"queen/internal/strictjson"
)

// A Queue is the immutable definition of a queue with payloads of type T. If T or *T has a method
// Validate() error, it checks every payload that is sent or delivered.
//
// A write through a definition creates a missing queue with its options. A worker
// and [Queue.Configure] also apply them to an existing queue.
type Queue[T any] struct{ def definition }

type definition struct {
	name    string
	options map[string]any
	err     error
}

// DefineQueue describes a queue. An invalid option is reported by the calls that would apply it.
func DefineQueue[T any](name string, options ...QueueOption) Queue[T] {
	def := definition{name: name, options: map[string]any{}}
	def.err = applyOptions(&def, options)
	return Queue[T]{def}
}

func (d definition) check() error { return cmp.Or(checkName("the queue's name", d.name), d.err) }

// Name returns the queue's name.
func (q Queue[T]) Name() string { return q.def.name }

// Encode validates a payload and returns its JSON text. A bad one matches [ErrInvalidPayload].
func (q Queue[T]) Encode(data T) (json.RawMessage, error) {
	if err := q.def.check(); err != nil {
		return nil, err
	}
	if err := validate(&data); err != nil {
		return nil, q.invalidPayload(err)
	}
	text, err := strictjson.Marshal(&data)
	return text, q.invalidPayload(err)
}

// Decode parses and validates a payload. A bad one matches [ErrInvalidPayload].
func (q Queue[T]) Decode(text json.RawMessage) (data T, err error) {
	if err = strictjson.Unmarshal(text, &data); err == nil {
		err = validate(&data)
	}
	return data, q.invalidPayload(err)
}

func (q Queue[T]) invalidPayload(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w for queue %q: %w", ErrInvalidPayload, q.def.name, err)
}

func validate[T any](data *T) error {
	for _, candidate := range []any{data, *data} {
		if validator, ok := candidate.(interface{ Validate() error }); ok {
			if value := reflect.ValueOf(validator); value.Kind() == reflect.Pointer && value.IsNil() {
				return errors.New("the payload is null")
			}
			return validator.Validate()
		}
	}
	return nil
}

// Configure creates the queue, or changes the options that the definition names.
func (q Queue[T]) Configure(ctx context.Context, client *Client) error {
	if err := cmp.Or(q.def.check(), checkOutsideHandler(ctx)); err != nil {
		return err
	}
	_, err := q.def.configure(ctx, client, "merge")
	return err
}

// Delete removes the queue with its messages. A producer or worker that still uses the definition
// creates it again.
func (q Queue[T]) Delete(ctx context.Context, client *Client) error {
	defer client.createdQueues.remove(q.def.name)
	client.flows.removeQueue(q.def.name)
	return client.Do(ctx, "DELETE", route("resources", "queues", q.def.name), nil, nil)
}

// queueSettings are the stored options that a worker depends on.
type queueSettings struct {
	RetryLimit, DeliveryLimit                      int
	RetryDelay, RetryDelayMax                      int64
	RetryBackoff, RetryJitter                      float64
	Unordered, DeadLetterQueue, DLQAfterMaxRetries bool
}

func (d definition) configure(ctx context.Context, via sender, mode string) (*queueSettings, error) {
	response, err := fetch(ctx, via, &request{
		method: "POST", path: route("configure"), body: parameters{"queue": d.name, "mode": mode, "options": d.options},
	}, func(r *struct{ Options *queueSettings }) bool { return r.Options != nil })
	if refused := rejection(err, 400, 409); refused != nil {
		err = fmt.Errorf("queue %q: %w", d.name, err)
		if strings.Contains(refused.Message, "unordered") {
			err = fmt.Errorf("%w; a push creates a missing queue as ordered, so configure it before its producers start", err)
		}
	}
	return response.Options, err
}

// createQueues precedes a write, which would create a missing queue with the default options.
func (c *Client) createQueues(ctx context.Context, via sender, queues ...definition) error {
	if err := checkOutsideHandler(ctx); err != nil {
		return err
	}
	for _, queue := range queues {
		if len(queue.options) == 0 || c.createdQueues.has(queue.name) {
			continue
		}
		// A token that may only push still can. Its write fails if the queue is missing.
		if _, err := queue.configure(ctx, via, "create"); err != nil && rejection(err, 403) == nil {
			return err
		}
		c.createdQueues.add(queue.name)
	}
	return nil
}
