package queen

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"
)

// A JobStatus is the state of a message in an unordered queue.
type JobStatus string

// A job is retrying while its backoff lasts, and waiting after that.
const (
	JobScheduled JobStatus = "scheduled"
	JobWaiting   JobStatus = "waiting"
	JobRunning   JobStatus = "running"
	JobRetrying  JobStatus = "retrying"
	JobCompleted JobStatus = "completed"
	JobDead      JobStatus = "dead"
	JobCancelled JobStatus = "cancelled"
	JobSkipped   JobStatus = "skipped"
)

// A Job is a message of an unordered queue. Its own progress summarizes that of its Groups.
type Job struct {
	Name      string            `json:"name"`
	Partition string            `json:"partition"`
	CreatedAt time.Time         `json:"createdAt"`
	Headers   map[string]string `json:"headers"`
	// Data is left for [Queue.Decode], because it may be why the job failed.
	Data json.RawMessage `json:"data"`
	JobProgress
	Groups []JobProgress `json:"groups"`
}

// JobProgress is the state of a job in a consumer group.
type JobProgress struct {
	Group         string    `json:"consumerGroup,omitzero"`
	Status        JobStatus `json:"status"`
	Attempts      int       `json:"attempts"`
	RetryCount    int       `json:"retryCount"`
	Error         string    `json:"error,omitzero"`
	Worker        string    `json:"worker,omitzero"`
	NextAttemptAt time.Time `json:"nextAttemptAt,omitzero"`
	FinishedAt    time.Time `json:"finishedAt,omitzero"`
}

// A JobQuery selects the jobs of [Queue.Jobs]. Zero fields select all.
type JobQuery struct {
	Group, Partition string
	Status           JobStatus
	// Limit is 100 by default, and at most 1,000.
	Limit int
	// After is the NextAfter of the previous page.
	After string
}

// A JobPage may be short or empty; only the last one has no NextAfter.
type JobPage struct {
	Jobs   []Job             `json:"jobs"`
	Counts map[JobStatus]int `json:"counts"`
	// Approximate means that the broker has not counted every job.
	Approximate bool   `json:"approximate"`
	NextAfter   string `json:"nextAfter"`
}

// Job reads a job by the name that its push returned, or returns [ErrNotFound].
func (q Queue[T]) Job(ctx context.Context, client *Client, name string) (Job, error) {
	return fetch(ctx, client, &request{method: "GET", path: route("jobs", q.def.name, name)},
		func(job *Job) bool { return job.Groups != nil })
}

// Jobs returns a page of jobs, with counts by status.
func (q Queue[T]) Jobs(ctx context.Context, client *Client, query JobQuery) (JobPage, error) {
	return fetch(ctx, client, &request{method: "GET", path: route("jobs", q.def.name), query: parameters{
		"consumerGroup": query.Group, "partition": query.Partition, "status": string(query.Status),
		"limit": query.Limit, "after": query.After,
	}.withoutZeros()}, func(page *JobPage) bool { return page.Jobs != nil })
}

// CancelJob cancels a job for every group that has not finished it, so that a running step cannot
// commit. If nothing changed, the status says how the job had ended. It can return [ErrNotFound].
func (q Queue[T]) CancelJob(ctx context.Context, client *Client, name string) (status JobStatus, changed bool, err error) {
	type cancellation struct {
		Status  JobStatus
		Changed bool
		Groups  []JobProgress
	}
	result, err := fetch(ctx, client, &request{method: "DELETE", path: route("jobs", q.def.name, name), writes: true, unrepeatable: true},
		func(c *cancellation) bool { return c.Groups != nil })
	return result.Status, result.Changed, err
}

// CancelPartitionJobs cancels the unfinished jobs of one partition, and returns their number, also
// with an error. With statuses, it cancels only the jobs that have one of them.
func (q Queue[T]) CancelPartitionJobs(ctx context.Context, client *Client, partition string, statuses ...JobStatus) (int, error) {
	if partition == "" {
		return 0, errors.New("queen: the partition is empty; to cancel the jobs of every partition, call CancelAllJobs")
	}
	return q.cancelByStatus(ctx, client, partition, statuses)
}

// CancelAllJobs is like [Queue.CancelPartitionJobs] for every partition.
func (q Queue[T]) CancelAllJobs(ctx context.Context, client *Client, statuses ...JobStatus) (total int, err error) {
	return q.cancelByStatus(ctx, client, "", statuses)
}

func (q Queue[T]) cancelByStatus(ctx context.Context, client *Client, partition string, statuses []JobStatus) (total int, err error) {
	if len(statuses) == 0 {
		return q.cancelJobs(ctx, client, partition, "")
	}
	if slices.Contains(statuses, "") {
		return 0, errors.New("queen: a job status is empty; to cancel jobs of any status, pass none")
	}
	for _, status := range statuses {
		count, err := q.cancelJobs(ctx, client, partition, status)
		if total += count; err != nil {
			return total, err
		}
	}
	return total, nil
}

func (q Queue[T]) cancelJobs(ctx context.Context, client *Client, partition string, status JobStatus) (int, error) {
	type progress struct {
		Cancelled *int
		NextAfter string
	}
	for total, after := 0, ""; ; {
		page, err := fetch(ctx, client, &request{method: "POST", path: route("jobs", q.def.name, "cancel"), writes: true, unrepeatable: true, body: parameters{
			"all": true, "partition": partition, "status": string(status), "after": after,
		}.withoutZeros()}, func(p *progress) bool { return p.Cancelled != nil })
		if err != nil {
			return total, err
		}
		if total, after = total+*page.Cancelled, page.NextAfter; after == "" {
			return total, nil
		}
	}
}

// ReplayJob runs a dead job again, and reports whether it had a dead letter. An empty group means
// each group in which it failed.
func (q Queue[T]) ReplayJob(ctx context.Context, client *Client, group, name string) (bool, error) {
	count, err := client.retryJobs(ctx, q.def.name, parameters{"consumerGroup": group, "names": []string{name}, "dead": true})
	return count > 0, err
}

// RetryJob ends a job's backoff, and reports whether it had one. An empty group means all groups.
func (q Queue[T]) RetryJob(ctx context.Context, client *Client, group, name string) (bool, error) {
	count, err := client.retryJobs(ctx, q.def.name, parameters{"consumerGroup": group, "names": []string{name}})
	return count > 0, err
}

// RetryJobs is [Queue.RetryGroupJobs].
func (q Queue[T]) RetryJobs(ctx context.Context, client *Client, group string) (int, error) {
	return q.RetryGroupJobs(ctx, client, group)
}

// RetryAllJobs ends the backoff of every job in every group, and returns their number.
func (q Queue[T]) RetryAllJobs(ctx context.Context, client *Client) (int, error) {
	return client.retryJobs(ctx, q.def.name, parameters{"all": true})
}

// RetryGroupJobs is like [Queue.RetryAllJobs] for one group, which must not be empty.
func (q Queue[T]) RetryGroupJobs(ctx context.Context, client *Client, group string) (int, error) {
	if group == "" {
		return 0, errors.New("queen: the group is empty; to retry the jobs of every group, call RetryAllJobs")
	}
	return client.retryJobs(ctx, q.def.name, parameters{"consumerGroup": group, "all": true})
}

func (c *Client) retryJobs(ctx context.Context, queue string, selection parameters) (int, error) {
	result, err := fetch(ctx, c, &request{
		method: "POST", path: route("jobs", queue, "retry"), body: selection.withoutZeros(), writes: true, replayKey: newID(),
	}, func(r *struct{ Retried *int }) bool { return r.Retried != nil })
	if err != nil {
		return 0, err
	}
	return *result.Retried, nil
}
