package queen

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"queen/internal/strictjson"
)

// The limits and formats of docs/api/workflows.md.
const (
	maxRunIDBytes       = 200
	maxSignalNameBytes  = 100
	maxRunValueBytes    = 2 << 20
	maxInlineValueBytes = 32 << 10
	maxRunValueDepth    = 100
	maxRecordFormat     = 2
)

var workflowNamePattern = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,47}$`)

// A Workflow starts, signals and awaits the runs of a workflow, whose code is in TypeScript or Python.
type Workflow[Input, Output any] struct {
	// The mailbox's name is also the namespace of the run records.
	mailbox Queue[runMessage]
}

type runMessage struct {
	Type  string          `json:"type"`
	Name  string          `json:"name,omitempty"`
	Input json.RawMessage `json:"input,omitempty"`
	Value json.RawMessage `json:"value,omitempty"`
}

// DefineWorkflow declares a workflow by its name.
func DefineWorkflow[Input, Output any](name string) Workflow[Input, Output] {
	mailbox := DefineQueue[runMessage]("wf."+name, DeliveryLimit(5), QueueSetting("retentionEnabled", true),
		QueueSetting("completedRetentionSeconds", 3600), QueueSetting("idlePartitionSeconds", 3600))
	if !workflowNamePattern.MatchString(name) {
		mailbox.def.err = fmt.Errorf("queen: the workflow's name is %q, but must match %s", name, workflowNamePattern)
	}
	return Workflow[Input, Output]{mailbox}
}

// Start starts a run. It returns false and changes nothing while a run with this id is open or retained.
func (w Workflow[Input, Output]) Start(ctx context.Context, client *Client, id string, input Input) (started bool, err error) {
	message, err := w.startMessage(id, input)
	if err != nil {
		return false, err
	}
	record := map[string]any{
		"format": 1, "uid": nil, "version": nil, "parent": nil, "pending": struct{}{}, "pages": 0, "tail": []any{},
		"resultLease": nil, "cancelled": false, "error": nil, "startedAt": nil, "endedAt": nil,
	}
	for version := int64(0); ; {
		record["status"] = RunQueued
		if len(message.Input) > maxInlineValueBytes {
			record["format"] = maxRecordFormat
		}
		tx := client.NewTx(ctx)
		tx.Put(w.mailbox.Name(), id, record, Forever, IfVersion(version))
		w.mailbox.Stage(tx, message, Partition(id))
		if err := tx.Commit(ctx); !errors.Is(err, ErrConflict) {
			return err == nil, err
		}
		// A record that only holds early signals keeps them.
		var stored map[string]json.RawMessage
		if version, err = client.Get(ctx, w.mailbox.Name(), id, &stored); errors.Is(err, ErrNotFound) {
			return w.Start(ctx, client, id, input)
		}
		if err != nil || scalarText(stored["status"]) != string(RunUnstarted) {
			return false, err
		}
		for name, value := range stored {
			record[name] = value
		}
	}
}

// StageStart adds the start of a run to a step or transaction. It has no effect on an existing run.
func (w Workflow[Input, Output]) StageStart(to Stager, id string, input Input) error {
	message, err := w.startMessage(id, input)
	if err != nil {
		return to.fail(err)
	}
	return w.mailbox.Stage(to, message, Partition(id))
}

// Signal sends a signal to a run, also before its start. With [TransactionID], a repeat within an
// hour has no effect.
func (w Workflow[Input, Output]) Signal(ctx context.Context, client *Client, id, name string, value any, options ...MessageOption) error {
	message, err := w.signalMessage(id, name, value)
	if err == nil {
		_, err = w.mailbox.Push(ctx, client, message, append(slices.Clip(options), Partition(id))...)
	}
	return err
}

// StageSignal adds a signal to a step or transaction.
func (w Workflow[Input, Output]) StageSignal(to Stager, id, name string, value any) error {
	message, err := w.signalMessage(id, name, value)
	if err != nil {
		return to.fail(err)
	}
	return w.mailbox.Stage(to, message, Partition(id))
}

// Cancel asks a run to end. Its code can then compensate.
func (w Workflow[Input, Output]) Cancel(ctx context.Context, client *Client, id string) error {
	return w.stop(ctx, client, id, "cancel", "putIfAbsent") // It must not undo a Terminate.
}

// Terminate ends a run without calling its code, and cancels its children. Once it has returned, no
// function of the run commits.
func (w Workflow[Input, Output]) Terminate(ctx context.Context, client *Client, id string) error {
	return w.stop(ctx, client, id, "terminate", "put")
}

func (w Workflow[Input, Output]) stop(ctx context.Context, client *Client, id, kind, op string) error {
	hint, err := putOp(keyID{w.mailbox.Name() + ".cancel", id}, kind, Forever, nil)
	hint.Op, hint.Required = op, false
	tx := client.NewTx(ctx)
	tx.addKV(hint, cmp.Or(w.checkID(id), err))
	w.mailbox.Stage(tx, runMessage{Type: kind}, Partition(id))
	return tx.Commit(ctx)
}

func (w Workflow[Input, Output]) checkID(id string) error {
	if id == "" || len(id) > maxRunIDBytes || strings.Contains(id, "\x00") {
		return fmt.Errorf("queen: a run's id must have 1 to %d bytes, and no NUL", maxRunIDBytes)
	}
	return w.mailbox.def.check()
}

func (w Workflow[Input, Output]) startMessage(id string, input Input) (runMessage, error) {
	text, err := encodeRunValue(input)
	return runMessage{Type: "start", Input: text}, cmp.Or(w.checkID(id), w.mailbox.invalidPayload(err))
}

func (w Workflow[Input, Output]) signalMessage(id, name string, value any) (runMessage, error) {
	if name == "" || len(name) > maxSignalNameBytes || strings.ContainsAny(name, "|\x00") {
		return runMessage{}, fmt.Errorf(`queen: a signal's name must have 1 to %d bytes, and no "|" or NUL`, maxSignalNameBytes)
	}
	text, err := encodeRunValue(value)
	return runMessage{Type: "signal", Name: name, Value: text}, cmp.Or(w.checkID(id), w.mailbox.invalidPayload(err))
}

func encodeRunValue[T any](value T) (json.RawMessage, error) {
	if err := validate(&value); err != nil {
		return nil, err
	}
	text, err := strictjson.Marshal(&value)
	if len(text) > maxRunValueBytes {
		return nil, fmt.Errorf("it has %d bytes, but the limit is %d; store it elsewhere and pass a reference", len(text), maxRunValueBytes)
	}
	if strictjson.Depth(text) > maxRunValueDepth {
		return nil, fmt.Errorf("it is nested more than %d levels deep", maxRunValueDepth)
	}
	return text, err
}
