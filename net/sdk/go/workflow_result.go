package queen

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"queen/internal/strictjson"
)

// A RunStatus is the state of a workflow's run.
type RunStatus string

// An unstarted run has only received signals. A blocked one waits for a fix, and can go on.
const (
	RunUnstarted RunStatus = "unstarted"
	RunQueued    RunStatus = "queued"
	RunRunning   RunStatus = "running"
	RunBlocked   RunStatus = "blocked"
	RunCompleted RunStatus = "completed"
	RunFailed    RunStatus = "failed"
	RunCancelled RunStatus = "cancelled"
)

func (s RunStatus) ended() bool { return s == RunCompleted || s == RunFailed || s == RunCancelled }

// A Run describes a workflow's run.
type Run struct {
	Status RunStatus
	// Version is that of the workflow's code.
	Version int
	// Error is set for a blocked, failed or cancelled run.
	Error *RunError
	// Progress is what the code has last reported, or nil.
	Progress json.RawMessage
}

// A RunError says why a run is blocked, or has failed or been cancelled.
type RunError struct {
	Code, Message string
	// Op is the operation that failed, and Stack the location in the workflow's code, where known.
	Op, Stack string
}

// Error returns the code and the message.
func (e *RunError) Error() string { return e.Code + ": " + e.Message }

// A storedRun is the record of a run, or zero if there is none.
type storedRun struct {
	Run
	Format int
	UID    string
	Value  json.RawMessage
	// Stored replaces a large Value.
	Stored struct {
		Ref    string
		Chunks int
	}
	text    json.RawMessage
	version int64
}

func readRun(ctx context.Context, via sender, id keyID) (run storedRun, err error) {
	rows, err := getMany(ctx, via, id.Namespace, id.Key)
	if len(rows) > 0 {
		run.text, run.version = rows[0].Value, rows[0].Version
		err = json.Unmarshal(run.text, &run)
	}
	return run, err
}

// members returns the record for a rewrite, with the members that this SDK does not know.
func (r storedRun) members() parameters {
	members := parameters{}
	for name, value := range strictjson.Members(r.text) {
		members[name] = value
	}
	return members
}

// Status reads a run, or returns [ErrNotFound].
func (w Workflow[Input, Output]) Status(ctx context.Context, client *Client, id string) (run Run, err error) {
	if err = w.checkID(id); err == nil {
		_, err = client.Get(ctx, w.mailbox.Name(), id, &run)
	}
	return run, err
}

// Execute is Start and then Result. If the run exists, it returns the result of that run.
func (w Workflow[Input, Output]) Execute(ctx context.Context, client *Client, id string, input Input) (output Output, err error) {
	if _, err := w.Start(ctx, client, id, input); err != nil {
		return output, err
	}
	return w.Result(ctx, client, id)
}

// Result waits until the run has ended, also through outages and before its start. For a failed or
// cancelled run the error wraps a [*RunError]. A run that returned nothing has the zero Output.
func (w Workflow[Input, Output]) Result(ctx context.Context, client *Client, id string) (output Output, err error) {
	if err := w.checkID(id); err != nil {
		return output, err
	}
	record, err := client.awaitRun(ctx, keyID{w.mailbox.Name(), id})
	switch {
	case err != nil && record.Error != nil:
		return output, fmt.Errorf("queen: run %q is %s (%v): %w", id, record.Status, record.Error, err)
	case err != nil:
		return output, fmt.Errorf("queen: run %q is %s: %w", id, cmp.Or(record.Status, "unknown"), err)
	case record.Status != RunCompleted:
		return output, fmt.Errorf("queen: run %q ended as %s: %w", id, record.Status, cmp.Or(record.Error, &RunError{}))
	case record.Format > maxRecordFormat:
		return output, fmt.Errorf("queen: run %q has record format %d, which needs a newer SDK", id, record.Format)
	}
	if record.Stored.Chunks > 0 {
		record.Value = nil
	}
	for i := range record.Stored.Chunks {
		var chunk []byte
		key := keyID{w.mailbox.Name() + ".values", fmt.Sprintf("%s/%s/%d", record.UID, record.Stored.Ref, i)}
		if _, err := get(ctx, persistentSender{client}, key, &chunk); err != nil {
			return output, err
		}
		record.Value = append(record.Value, chunk...)
	}
	if record.Value != nil && string(record.Value) != "null" {
		if err := strictjson.Unmarshal(record.Value, &output); err != nil {
			return output, fmt.Errorf("queen: the result of run %q: %w", id, err)
		}
	}
	return output, nil
}

// absentKeyBackoff paces polls, because a watch on an absent key would scan the changes of its namespace.
var absentKeyBackoff = backoff{4 * time.Millisecond, 250 * time.Millisecond, 2}

// awaitRun returns the last record that it has read, also with an error.
func (c *Client) awaitRun(ctx context.Context, id keyID) (last storedRun, err error) {
	type changes struct {
		Rows []struct{}
		Next int64
	}
	var after int64
	for absences := 0; ; {
		record, err := readRun(ctx, persistentSender{c}, id)
		if err != nil {
			return last, err
		}
		if last = record; last.Status.ended() {
			return last, nil
		}
		if last.version == 0 {
			absences++
			sleep(ctx, absentKeyBackoff.after(absences))
			continue
		}
		changed, err := fetch(ctx, persistentSender{c}, &request{
			method: "POST", path: route("kv", "watch"), wait: longPoll,
			body: parameters{"ns": id.Namespace, "key": id.Key, "after": max(after, last.version), "timeoutMs": longPoll.Milliseconds()},
		}, func(c *changes) bool { return c.Rows != nil })
		if err != nil {
			return last, err
		}
		after = changed.Next
	}
}
