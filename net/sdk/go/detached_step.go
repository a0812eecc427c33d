package queen

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"queen/internal/testhook"
)

func init() { testhook.NewStep = newDetachedStep }

// A detachedStep belongs to no worker. It reads the keys of a unit test, and commits nothing.
type detachedStep struct{ step *Step }

func newDetachedStep(ctx context.Context, anyDelivery any) testhook.Step {
	delivery := anyDelivery.(Delivery)
	delivery.ID, delivery.Partition = cmp.Or(delivery.ID, newID()), cmp.Or(delivery.Partition, defaultPartition)
	return detachedStep{&Step{
		from:    origin{ctx, &Client{}, delivery.Partition},
		message: &rawMessage{delivery, json.RawMessage("null")},
		ledger:  &ledger{stored: map[keyID]storedKey{}, hasAllKeys: true},
		stateID: keyID{"queentest-state", delivery.Partition},
	}}
}

func (d detachedStep) Step() any { return d.step }

func (d detachedStep) Seed(namespace, key string, value json.RawMessage) {
	d.step.ledger.stored[keyID{namespace, key}] = storedKey{Value: value}
}

func (d detachedStep) Mark(fact string) {
	id := markerID(d.step.message.Group, fact)
	d.Seed(id.Namespace, id.Key, json.RawMessage("true"))
}

func (d detachedStep) Finish(result error) (testhook.Effects, error) {
	staged, err := d.step.finish(result)
	effects := testhook.Effects{Keys: map[string]json.RawMessage{}}
	for id, write := range staged.keys {
		if id == d.step.stateID {
			effects.DeletesState = write != nil
		} else if write != nil {
			value, err := write.applyTo(d.step.ledger.stored[id].Value)
			if err != nil {
				return testhook.Effects{}, err
			}
			effects.Keys[id.Namespace+"/"+id.Key] = value
		}
	}
	for _, push := range staged.pushes {
		effects.Messages = append(effects.Messages,
			testhook.Message{Queue: push.Queue, Partition: *push.Partition, Data: push.Payload, Headers: push.Headers})
	}
	byName := func(a, b timerOp) int { return cmp.Or(cmp.Compare(a.Queue, b.Queue), cmp.Compare(a.Key, b.Key)) }
	for _, timer := range slices.SortedFunc(maps.Values(staged.timers), byName) {
		effects.Messages = append(effects.Messages, testhook.Message{
			Queue: timer.Queue, Partition: *cmp.Or(timer.Partition, new(string)), Data: timer.Data, Headers: timer.Headers,
			TimerKey: timer.Key, Delay: time.Duration(*cmp.Or(timer.DelayMs, new(int64))) * time.Millisecond,
			Every: time.Duration(timer.Every) * time.Millisecond, Cron: timer.Cron,
		})
	}
	return effects, err
}
