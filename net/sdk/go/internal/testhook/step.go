package testhook

import (
	"context"
	"encoding/json"
	"time"
)

// NewStep takes a queen.Delivery. Package queen sets it.
var NewStep func(ctx context.Context, delivery any) Step

// A Step has no worker and no broker. Package queentest documents its methods and results.
type Step interface {
	// Step returns the *queen.Step.
	Step() any
	Seed(namespace, key string, value json.RawMessage)
	Mark(fact string)
	Finish(result error) (Effects, error)
}

// Effects are what a step would commit.
type Effects struct {
	Messages     []Message
	Keys         map[string]json.RawMessage
	DeletesState bool
}

// A Message is a staged push or timer.
type Message struct {
	Queue, Partition string
	Data             json.RawMessage
	Headers          map[string]string
	TimerKey         string
	Delay, Every     time.Duration
	Cron             string
}
