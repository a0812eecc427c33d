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
	maxRequiredBytes          = 4000 // Proxies allow little more in one header.
	maxCreations              = 3
	maxQueuesWithDeclarations = 10_000
	maxDeclarationsPerQueue   = 100
)

// sendRequiringQueues makes the broker reject the request if one of its queues is missing, which
// needs format level 10. It then creates them as defined, and repeats the request.
func (c *Client) sendRequiringQueues(ctx context.Context, r *request, body []byte) error {
	queues, via := c.declared.addTargets(definedQueues(r.queues), r.queues), sender(c)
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
			if refused, ok := as[*Error](cause); ok && !refused.transient() {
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
		declared := c.declared.of(queue.name)
		if len(declared) > 0 && len(queues) > 1 {
			_, err := fetch(ctx, via, &request{method: "GET", path: route("resources", "queues", queue.name)},
				func(r *struct{ Options *struct{} }) bool { return r.Options != nil })
			if err == nil {
				continue // What an intact queue lacks was removed on purpose.
			} else if rejection(err, 404) == nil {
				return err
			}
		}
		if _, err := queue.configure(ctx, via, "create"); err != nil {
			return err
		}
		for path, body := range declared {
			restore := restoreFlow
			if strings.HasPrefix(path, route("timers")) {
				restore = restoreSchedule
			}
			if err := restore(ctx, via, path, body); err != nil {
				return err
			}
		}
		names = append(names, queue.name)
	}
	c.config.log.Warn("queen: a queue was missing and has been created as defined; if it lacks a flow policy or schedule, restart the program that declares it",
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

func restoreSchedule(ctx context.Context, via sender, path string, operation json.RawMessage) error {
	stored, err := fetch(ctx, via, &request{method: "GET", path: path}, func(r *struct{ Found *bool }) bool { return r.Found != nil })
	if err == nil && !*stored.Found {
		_, err = operate[timerResult](ctx, via, "timers", "", operation)
	}
	return err
}

// declarations keeps flow policies and schedules by queue and path, in order to declare them again
// with their queue. It is safe for concurrent use.
type declarations struct {
	mu     sync.Mutex
	bodies map[string]map[string]json.RawMessage
}

// addTargets adds the targets that have declarations, although their definitions have no options.
func (d *declarations) addTargets(queues, targets []definition) []definition {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, target := range targets {
		if len(d.bodies[target.name]) > 0 && !slices.ContainsFunc(queues, func(queue definition) bool { return queue.name == target.name }) {
			queues = append(queues, target)
		}
	}
	return queues
}

func (d *declarations) of(queue string) map[string]json.RawMessage {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.bodies[queue])
}

func (d *declarations) add(queue, path string, body json.RawMessage) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if declared := d.bodies[queue]; declared != nil {
		if len(declared) < maxDeclarationsPerQueue {
			declared[path] = body
		}
	} else if len(d.bodies) < maxQueuesWithDeclarations {
		d.bodies[queue] = map[string]json.RawMessage{path: body}
	}
}

func (d *declarations) remove(queue, path string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.bodies[queue], path)
}

func (d *declarations) removeQueue(queue string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.bodies, queue)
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
