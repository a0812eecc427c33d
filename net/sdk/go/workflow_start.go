package queen

import (
	"cmp"
	"context"
	"errors"
)

// Start starts a run. It returns false and changes nothing while a run with this id is open or retained.
func (w Workflow[Input, Output]) Start(ctx context.Context, client *Client, id string, input Input) (started bool, err error) {
	message, err := w.startMessage(id, input)
	if err != nil {
		return false, err
	}
	var previous storedRun
	for previous.version == 0 || previous.Status == RunUnstarted {
		tx := client.NewTx(ctx)
		record, startID := queuedRecord(message, previous), newID()
		record["startId"] = startID
		tx.Put(w.mailbox.Name(), id, record, Forever, IfVersion(previous.version))
		w.mailbox.Stage(tx, message, Partition(id), TransactionID(startID))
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
	}
	if record["status"] = RunQueued; len(start.Input) > maxInlineValueBytes {
		record["format"] = maxRecordFormat
	}
	return record
}

// StageStart adds the start of a run to a step or transaction. It has no effect on an existing run.
func (w Workflow[Input, Output]) StageStart(to Stager, id string, input Input) error {
	message, err := w.startMessage(id, input)
	if err != nil {
		return to.fail(err)
	}
	return w.mailbox.Stage(to, message, Partition(id))
}

func (w Workflow[Input, Output]) startMessage(id string, input Input) (runMessage, error) {
	text, err := encodeRunValue(input)
	return runMessage{Type: "start", Input: text}, cmp.Or(w.checkID(id), w.mailbox.invalidPayload(err))
}
