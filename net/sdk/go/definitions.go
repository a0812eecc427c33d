package queen

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	maxRequiredBytes   = 4000 // Proxies allow little more in one header.
	maxCreations       = 3
	maxQueuesWithFlows = 10_000
)

// sendRequiringQueues makes the broker reject the request if one of its queues is missing. It then
// creates them as defined, and repeats the request.
func (c *Client) sendRequiringQueues(ctx context.Context, r *request, body []byte) error {
	queues, via := definedQueues(r.queues), sender(c)
	if r.persistent && len(queues) > 0 {
		via = persistentSender{c}
	}
	names := ""
	for _, queue := range queues {
		if len(names) < maxRequiredBytes {
			names += "," + strings.ReplaceAll(escape(queue.name), ",", "%2C")
		} else if _, err := queue.configure(ctx, via, "create"); err != nil {
			return err
		}
	}
	r.requiredQueues = strings.TrimPrefix(names, ",")
	for creations := 0; ; creations++ {
		err := c.retry(ctx, r, body)
		if refused, _ := err.(*Error); refused == nil || refused.Code != "queue_missing" {
			return err
		}
		if r.hasSteps { // The steps before the one that needs the queue may have committed.
			r.attempts.abandon(time.Now())
		}
		if creations == maxCreations {
			return err
		}
		if cause := c.restoreQueues(ctx, via, queues); cause != nil {
			if refused, ok := as[*Error](cause); ok && !refused.transient() && !isLevelTooLow(cause) {
				return err
			}
			return cause
		}
	}
}

// definedQueues returns the first definition with options of each queue.
func definedQueues(targets []definition) (queues []definition) {
	for _, target := range targets {
		if len(target.options) > 0 && !slices.ContainsFunc(queues, func(queue definition) bool { return queue.name == target.name }) {
			queues = append(queues, target)
		}
	}
	return queues
}

func (c *Client) restoreQueues(ctx context.Context, via sender, queues []definition) error {
	var names []string
	for _, queue := range queues {
		if _, err := queue.configure(ctx, via, "create"); err != nil {
			return err
		}
		for group, policy := range c.flows.of(queue.name) {
			if err := restoreFlow(ctx, via, flowPath(queue.name, group), policy); err != nil {
				return err
			}
		}
		names = append(names, queue.name)
	}
	c.config.log.Warn("queen: a queue was missing and has been created as defined; its timers and schedules are gone, so declare them again",
		"queue", strings.Join(names, " or "))
	return nil
}

func restoreFlow(ctx context.Context, via sender, path string, policy json.RawMessage) error {
	type view struct {
		Success bool
		Flow    *struct{}
	}
	complete := func(v *view) bool { return v.Success }
	stored, err := fetch(ctx, via, &request{method: "GET", path: path}, complete)
	if err == nil && stored.Flow == nil {
		_, err = fetch(ctx, via, &request{method: "PUT", path: path, body: policy}, complete)
	}
	return err
}

// declaredFlows keeps flow policies by queue and group, in order to declare them again with their
// queue. It is safe for concurrent use.
type declaredFlows struct {
	mu       sync.Mutex
	policies map[string]map[string]json.RawMessage
}

func (d *declaredFlows) of(queue string) map[string]json.RawMessage {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.policies[queue])
}

func (d *declaredFlows) add(queue, group string, policy json.RawMessage) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if groups := d.policies[queue]; groups != nil {
		groups[group] = policy
	} else if len(d.policies) < maxQueuesWithFlows {
		d.policies[queue] = map[string]json.RawMessage{group: policy}
	}
}

func (d *declaredFlows) remove(queue, group string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.policies[queue], group)
}

func (d *declaredFlows) removeQueue(queue string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.policies, queue)
}

// A queueSender sends requests that write through a definition.
type queueSender struct {
	sender
	queue definition
}

func (s queueSender) send(ctx context.Context, r *request) error {
	r.queues = []definition{s.queue}
	return s.sender.send(ctx, r)
}
