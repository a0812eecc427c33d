package queen

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"queen/internal/strictjson"
)

// The limits and formats of docs/api/workflows.md.
const (
	maxRunIDBytes       = 200
	maxRunNameBytes     = 100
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
	mailbox := DefineQueue[runMessage]("wf."+name, RetryLimit(3), DeliveryLimit(5), QueueSetting("retentionEnabled", true),
		QueueSetting("completedRetentionSeconds", 3600), QueueSetting("idlePartitionSeconds", 3600))
	if !workflowNamePattern.MatchString(name) {
		mailbox.def.err = fmt.Errorf("queen: the workflow's name is %q, but must match %s", name, workflowNamePattern)
	}
	return Workflow[Input, Output]{mailbox}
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
	tx := client.NewTx(ctx)
	w.StageCancel(tx, id)
	return tx.Commit(ctx)
}

// StageCancel adds [Workflow.Cancel] to a step or transaction.
func (w Workflow[Input, Output]) StageCancel(to Stager, id string) error {
	hint, err := putOp(keyID{w.mailbox.Name() + ".cancel", id}, "cancel", Forever, nil)
	hint.Op = "putIfAbsent" // It must not undo a termination.
	return cmp.Or(to.write(hint, cmp.Or(w.checkID(id), err)), w.mailbox.Stage(to, runMessage{Type: "cancel"}, Partition(id)))
}

func (w Workflow[Input, Output]) checkID(id string) error {
	if id == "." || id == ".." {
		return fmt.Errorf("queen: a run's id cannot be %q", id)
	}
	return cmp.Or(checkKey("a run's id", id, maxRunIDBytes), w.mailbox.def.check())
}

func (w Workflow[Input, Output]) signalMessage(id, name string, value any) (runMessage, error) {
	if name == "" || len(name) > maxRunNameBytes || strings.ContainsAny(name, "|\x00") {
		return runMessage{}, fmt.Errorf(`queen: a signal's name must have 1 to %d bytes, and no "|" or NUL`, maxRunNameBytes)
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
