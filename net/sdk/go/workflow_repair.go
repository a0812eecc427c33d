package queen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
)

// Retry reopens a failed run at the function that failed, with new attempts. If the run cannot be
// retried, it returns a [*RunError] with the code "retry_refused" and the reason.
func (w Workflow[Input, Output]) Retry(ctx context.Context, client *Client, id string) error {
	if err := w.checkID(id); err != nil {
		return err
	}
	for {
		run, err := readRun(ctx, client, keyID{w.mailbox.Name(), id})
		if obstacle := run.retryObstacle(); err != nil || obstacle != "" {
			return cmp.Or[error](err, &RunError{Code: "retry_refused", Message: obstacle})
		}
		record := run.members()
		record["format"], record["status"], record["error"], record["endedAt"] = maxRecordFormat, RunQueued, nil, nil
		tx := client.NewTx(ctx)
		tx.Put(w.mailbox.Name(), id, record, Forever, IfVersion(run.version))
		tx.Delete(w.mailbox.Name()+".index", "failed/"+id)
		w.mailbox.Stage(tx, runMessage{Type: "retry", UID: run.UID}, Partition(id))
		if err := tx.Commit(ctx); !errors.Is(err, ErrConflict) {
			return err
		}
	}
}

func (r storedRun) retryObstacle() string {
	switch {
	case r.Format > maxRecordFormat:
		return fmt.Sprintf("the run has record format %d, which needs a newer SDK", r.Format)
	case r.Status != RunFailed:
		return fmt.Sprintf("the run is %s", cmp.Or(r.Status, "unknown"))
	case r.Error == nil || r.Error.Code != "step_failed":
		return "the run did not fail in a function"
	case r.Parent != nil:
		return "the run is a child, and its parent has received the failure"
	}
	return r.NoRetry
}

// Resume replays a run's dead letters, restores its timers, and retries blocked code or failing functions now.
func (w Workflow[Input, Output]) Resume(ctx context.Context, client *Client, id string) error {
	if err := w.checkID(id); err != nil {
		return err
	}
	letters := parameters{"queue": w.mailbox.Name(), "partition": id, "consumerGroup": "workflow", "limit": 10_000}
	if err := client.Do(ctx, "POST", route("dlq", "replay"), letters, nil); err != nil {
		return err
	}
	run, err := readRun(ctx, client, keyID{w.mailbox.Name(), id})
	if err == nil && run.UID != "" && !run.Status.ended() {
		_, err = w.mailbox.Push(ctx, client, runMessage{Type: "retry", UID: run.UID}, Partition(id))
	}
	return err
}

// A RunFailure is a run that has failed or is blocked.
type RunFailure struct {
	ID    string
	Error RunError
}

// Failures iterates over the runs with the status [RunFailed] or [RunBlocked], page by page. The
// loop may pass them to [Workflow.Retry] or [Workflow.Resume].
func (w Workflow[Input, Output]) Failures(ctx context.Context, client *Client, status RunStatus) iter.Seq2[RunFailure, error] {
	return func(yield func(RunFailure, error) bool) {
		if err := w.mailbox.def.check(); err != nil || status != RunFailed && status != RunBlocked {
			yield(RunFailure{}, cmp.Or(err, fmt.Errorf("queen: Failures takes RunFailed or RunBlocked, not %q", status)))
			return
		}
		for row, err := range client.Scan(ctx, w.mailbox.Name()+".index", string(status)+"/") {
			failure := RunFailure{ID: strings.TrimPrefix(row.Key, string(status)+"/")}
			if err = cmp.Or(err, row.Decode(&failure)); !yield(failure, err) {
				return
			}
		}
	}
}
