// The driver of the Go SDK.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"time"

	"driver/protocol"
	"queen"
)

type (
	object = protocol.Object
	raw    = json.RawMessage
)

type command struct {
	protocol.Endpoint
	item
	Op, Name, Client, Worker, Lock, Transaction, Guard, Workflow string
	Group, Job, Status, After, Message, NS, Key, Until, Where    string
	Handler, OnDeadLetter, Body, WorkflowName, Method, OnceField string

	Impatient, HandleSignals, Outside, Strict, Through, Wait, RetryForever, AccountState bool

	TimeoutMs, RetryDelayMs, TTLMs, LeaseMs, GraceMs, BackoffMs, BackoffMaxMs, EveryMs *millis

	Batch, Limit, Concurrency int
	Delta                     int64
	Max                       *int64
	Value, Options            raw
	Args                      []raw
	Acks                      []string
	Items, Pushes             []item
	Incr, Once                *struct{ NS, Key string }
	State                     *struct {
		NS      string
		Initial raw
	}
}

type millis int64

func (m *millis) or(fallback time.Duration) time.Duration {
	if m == nil {
		return fallback
	}
	return time.Duration(*m) * time.Millisecond
}

// A scope is the call in which a command runs.
type scope struct {
	ctx   context.Context
	step  *queen.Step
	state *raw
}

var (
	objects        sync.Map
	errUnsupported = &queen.Error{Code: "unsupported", Message: "the Go driver lacks this operation"}
)

func lookup[T any](name string) T {
	value, _ := objects.Load(name)
	return value.(T)
}

func main() { protocol.Serve(scope{ctx: context.Background()}.serve) }

func (s scope) serve(text []byte) (any, object) {
	result, err := s.execute(protocol.Decode[command](text))
	if response := new(queen.Error); errors.As(err, &response) {
		return nil, object{"message": err.Error(), "code": response.Code, "status": response.Status}
	}
	if err != nil {
		return nil, object{"message": err.Error()}
	}
	return result, nil
}

func (s scope) execute(c *command) (any, error) {
	if c.Outside {
		s.ctx = queen.Outside(s.ctx)
	}
	switch area, _, _ := strings.Cut(c.Op, "."); area {
	case "step", "block":
		return s.stepCommand(c)
	case "worker":
		return workerCommand(c)
	case "lock":
		return s.lockCommand(c)
	case "job", "jobs":
		return s.jobCommand(c)
	case "workflow":
		return s.workflowCommand(c)
	}
	return s.clientCommand(c)
}

// thrown leaves its cause out of its text.
type thrown struct {
	error
	cause error
}

func (e thrown) Unwrap() error { return e.cause }

func (s scope) call(callback string, args object) error {
	switch line := protocol.Call(callback, args, s.serve); {
	case line == nil:
		return nil
	case line.Kind == "retry_after":
		return queen.RetryAfter(time.Duration(line.DelayMs)*time.Millisecond, line.Message)
	case line.Kind == "non_retryable":
		return queen.NonRetryable(errors.New(line.Message))
	case line.Cause != "":
		return thrown{errors.New(line.Message), errors.New(line.Cause)}
	default:
		return errors.New(line.Message)
	}
}

// succeeded turns the expected kinds of failure into false.
func succeeded(err error, expected ...error) (any, error) {
	for _, failure := range expected {
		if errors.Is(err, failure) {
			return false, nil
		}
	}
	return true, err
}
