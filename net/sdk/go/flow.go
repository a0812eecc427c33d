package queen

import (
	"cmp"
	"context"
	"encoding/json"
	"time"
)

// A FlowPolicy limits the deliveries of one queue to one consumer group. Zero fields set no limit.
type FlowPolicy struct {
	// Concurrency limits the partitions that are leased at once.
	Concurrency int  `json:"concurrency,omitzero"`
	Rate        Rate `json:"rate,omitzero"`
	// A partition's key is its name up to the first KeySeparator.
	KeySeparator string `json:"keySeparator,omitzero"`
	// PerKey limits each key separately, and takes no Weight or Priority.
	PerKey FlowKey            `json:"perKey,omitzero"`
	Keys   map[string]FlowKey `json:"keys,omitzero"`
}

// A FlowKey holds the limits and the share of a key.
type FlowKey struct {
	Concurrency int  `json:"concurrency,omitzero"`
	Rate        Rate `json:"rate,omitzero"`
	Weight      int  `json:"weight,omitzero"`
	Priority    int  `json:"priority,omitzero"`
}

// A Rate allows Messages in each period Per, by default a second, and Burst of them at once.
type Rate struct {
	Messages int
	Per      time.Duration
	Burst    int
}

type wireRate struct {
	Messages int   `json:"messages"`
	PerMs    int64 `json:"perMs,omitzero"`
	Burst    int   `json:"burst,omitzero"`
}

// MarshalJSON returns the form of the HTTP API.
func (r Rate) MarshalJSON() ([]byte, error) {
	period, err := toUnitsOrZero("Rate.Per", r.Per, time.Millisecond)
	if err != nil {
		return nil, err
	}
	return json.Marshal(wireRate{r.Messages, period, r.Burst})
}

// UnmarshalJSON reads the form of the HTTP API.
func (r *Rate) UnmarshalJSON(text []byte) error {
	var wire wireRate
	err := json.Unmarshal(text, &wire)
	*r = Rate{wire.Messages, time.Duration(wire.PerMs) * time.Millisecond, wire.Burst}
	return err
}

// SetFlow replaces the group's flow policy.
func (q Queue[T]) SetFlow(ctx context.Context, client *Client, group string, policy FlowPolicy) error {
	return q.putFlow(ctx, client, group, policy, nil)
}

// EnsureFlow is like [Queue.SetFlow], but stored keys that the policy does not name stay.
func (q Queue[T]) EnsureFlow(ctx context.Context, client *Client, group string, policy FlowPolicy) error {
	encoded, err := json.Marshal(policy)
	if err = cmp.Or(q.putFlow(ctx, client, group, policy, parameters{"keepKeys": true}), err); err == nil {
		client.flows.add(q.def.name, group, encoded)
	}
	return err
}

func (q Queue[T]) putFlow(ctx context.Context, client *Client, group string, policy FlowPolicy, query parameters) error {
	if err := q.def.check(); err != nil {
		return err
	}
	client.flows.remove(q.def.name, group)
	client.createdQueues.remove(q.def.name) // The queue may have been deleted since.
	if err := client.createQueues(ctx, client, q.def); err != nil {
		return err
	}
	_, err := client.flow(ctx, "PUT", q.def.name, group, query, policy)
	return err
}

// Flow returns the group's flow policy, which is zero if there is none.
func (q Queue[T]) Flow(ctx context.Context, client *Client, group string) (FlowPolicy, error) {
	return client.flow(ctx, "GET", q.def.name, group, nil, nil)
}

// ClearFlow removes the group's flow policy.
func (q Queue[T]) ClearFlow(ctx context.Context, client *Client, group string) error {
	client.flows.remove(q.def.name, group)
	_, err := client.flow(ctx, "DELETE", q.def.name, group, nil, nil)
	return err
}

func flowPath(queue, group string) string {
	return route("consumer-groups", group, "queues", queue, "flow")
}

func (c *Client) flow(ctx context.Context, method, queue, group string, query parameters, body any) (FlowPolicy, error) {
	type view struct {
		Success  bool
		Flow     FlowPolicy
		Warnings []string
	}
	response, err := fetch(ctx, c, &request{
		method: method, path: flowPath(queue, group), query: query, body: body, writes: method != "GET", unrepeatable: method == "DELETE",
	}, func(v *view) bool { return v.Success })
	for _, warning := range response.Warnings {
		c.warnOnce(warning, "queue", queue, "group", group)
	}
	return response.Flow, err
}
