package queen

import (
	"cmp"
	"context"
	"errors"
	"time"
)

// A StartOption configures [Workflow.Start].
type StartOption func(*startConfig) error

type startConfig struct {
	atMs  int64
	again bool
}

// StartAt keeps the run queued until a time.
func StartAt(start time.Time) StartOption {
	return func(c *startConfig) error { c.atMs = max(0, start.UnixMilli()); return nil }
}

// StartAgain replaces a run with the same id that has ended. It never replaces an open one.
func StartAgain() StartOption { return func(c *startConfig) error { c.again = true; return nil } }

// Start starts a run. It returns false and changes nothing while a run with this id is open or retained.
func (w Workflow[Input, Output]) Start(ctx context.Context, client *Client, id string, input Input, options ...StartOption) (started bool, err error) {
	var config startConfig
	optionErr := applyOptions(&config, options)
	message, err := w.startMessage(id, input, config.atMs != 0)
	if err = cmp.Or(optionErr, err); err != nil {
		return false, err
	}
	message.At = config.atMs
	var previous storedRun
	for previous.version == 0 || previous.Status == RunUnstarted || config.again && previous.Status.ended() {
		tx := client.NewTx(ctx)
		tx.Put(w.mailbox.Name(), id, queuedRecord(message, previous), Forever, IfVersion(previous.version))
		if previous.Status.ended() {
			tx.Delete(w.mailbox.Name()+".index", "failed/"+id)
			tx.Delete(w.mailbox.Name()+".cancel", id)
		}
		w.mailbox.Stage(tx, message, Partition(id))
		if err := tx.Commit(ctx); !errors.Is(err, ErrConflict) {
			return err == nil, err
		}
		if previous, err = readRun(ctx, client, keyID{w.mailbox.Name(), id}); err != nil {
			return false, err
		}
	}
	return false, nil
}

func queuedRecord(start runMessage, previous storedRun) parameters {
	record := parameters{
		"format": 1, "uid": nil, "version": nil, "parent": nil, "pending": struct{}{}, "pages": 0, "tail": []any{},
		"resultLease": nil, "cancelled": false, "error": nil, "startedAt": nil, "endedAt": nil,
	}
	if previous.Status == RunUnstarted {
		record = previous.members() // It keeps its early signals.
	} else if previous.Status.ended() {
		record["format"], record["again"] = maxRecordFormat, true
	}
	if start.At != 0 {
		record["format"], record["startAt"] = maxRecordFormat, start.At
	}
	if record["status"] = RunQueued; len(start.Input) > maxInlineValueBytes {
		record["format"] = maxRecordFormat
	}
	return record
}

// StageStart adds the start of a run to a step or transaction. It has no effect on an existing run.
func (w Workflow[Input, Output]) StageStart(to Stager, id string, input Input) error {
	message, err := w.startMessage(id, input, false)
	if err != nil {
		return to.fail(err)
	}
	return w.mailbox.Stage(to, message, Partition(id))
}

// A RunSchedule says when [Workflow.Schedule] starts runs. It needs Every or Cron.
type RunSchedule struct {
	Every time.Duration
	// Cron is a calendar in TimeZone, by default UTC.
	Cron, TimeZone string
	// Overlap starts a run although the previous one is open. By default it is skipped.
	Overlap bool
}

// Schedule starts the run "<name>@<due time>" on a schedule. Repeating the call keeps the next due time.
func (w Workflow[Input, Output]) Schedule(ctx context.Context, client *Client, name string, input Input, when RunSchedule) error {
	if (when.Every == 0) == (when.Cron == "") {
		return errors.New("queen: RunSchedule needs exactly one of Every and Cron")
	}
	key := name + "@schedule"
	message, err := w.startMessage(key, input, true)
	if err = cmp.Or(checkKey("a schedule's name", name, maxRunNameBytes), err); err != nil {
		return err
	}
	message.Type, message.Name, message.Overlap = "schedule", name, when.Overlap
	return w.mailbox.Schedule(ctx, client, key, message, Timing{Every: when.Every, Cron: when.Cron, TimeZone: when.TimeZone}, Partition(key))
}

// Unschedule removes a schedule. The runs that it has started continue.
func (w Workflow[Input, Output]) Unschedule(ctx context.Context, client *Client, name string) error {
	tx := client.NewTx(ctx)
	tx.fail(checkKey("a schedule's name", name, maxRunNameBytes))
	w.mailbox.StageCancelTimer(tx, name+"@schedule")
	tx.Delete(w.mailbox.Name()+".schedules", name)
	return tx.Commit(ctx)
}

func (w Workflow[Input, Output]) startMessage(id string, input Input, timed bool) (runMessage, error) {
	maxBytes := maxRunValueBytes
	if timed {
		maxBytes = maxTimedInputBytes
	}
	text, err := encodeRunValue(input, maxBytes)
	return runMessage{Type: "start", Input: text}, cmp.Or(w.checkID(id), w.mailbox.invalidPayload(err))
}
