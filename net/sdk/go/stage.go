package queen

import (
	"cmp"
	"slices"
	"time"

	"queen/internal/strictjson"
)

// A Stager collects writes that commit together. It is a [*Step] or a [*Tx]. After a write could
// not be staged, it commits nothing, even if the caller ignores the error.
type Stager interface {
	origin() origin
	// fail records a non-nil error, and returns it.
	fail(err error) error
	write(op kvOp, err error) error
	stageMessage(queue definition, message outgoing) (jobName string, err error)
	stageTimer(queue definition, timer timerOp) error
}

// Stage adds a push to a step or transaction.
func (q Queue[T]) Stage(to Stager, data T, options ...MessageOption) error {
	_, err := q.stage(to, data, options)
	return err
}

// StageDelayed is [Queue.Stage] with a [Delay], and returns the name of the future job.
func (q Queue[T]) StageDelayed(to Stager, data T, delay time.Duration, options ...MessageOption) (string, error) {
	return q.stage(to, data, append(slices.Clip(options), Delay(delay)))
}

func (q Queue[T]) stage(to Stager, data T, options []MessageOption) (string, error) {
	message, err := q.newMessage(to.origin(), data, options)
	if err != nil {
		return "", to.fail(err)
	}
	return to.stageMessage(q.def, message)
}

// StageTimer adds [Queue.Schedule] to a step or transaction.
func (q Queue[T]) StageTimer(to Stager, key string, data T, when Timing, options ...MessageOption) error {
	timer, err := q.newTimer(to.origin(), key, data, when, options)
	if err != nil {
		return to.fail(err)
	}
	return to.stageTimer(q.def, timer)
}

// StageCancelTimer adds [Queue.CancelTimer] to a step or transaction.
func (q Queue[T]) StageCancelTimer(to Stager, key string) error {
	if err := cmp.Or(q.def.check(), strictjson.CheckStrings(key)); err != nil {
		return to.fail(err)
	}
	return to.stageTimer(definition{name: q.def.name}, timerOp{Op: "cancel", timerID: timerID{q.def.name, key}})
}
