// Package failover is the failover policy, as pure functions. Every SDK passes
// tests/conformance/golden/failover.json.
package failover

import (
	"cmp"
	"encoding/json"
	"net/url"
	"regexp"
	"strings"
	"time"
)

// An Ending says how far a failed attempt got.
type Ending string

// The endings of an attempt.
const (
	NotSent  Ending = "not_sent"
	Lost     Ending = "lost"
	Response Ending = "response"
)

// An Action says where a request is repeated.
type Action string

// Wait repeats the request at the same node, and Move at the next one.
const (
	Report Action = "report"
	Wait   Action = "wait"
	Move   Action = "move"
)

// A Budget is the limit that a failed attempt counts against.
type Budget string

// Every node fails in an Election, so it allows a second round.
const (
	None     Budget = "none"
	Outage   Budget = "outage"
	Election Budget = "election"
	Capacity Budget = "capacity"
)

// A Reaction is what follows from a failed attempt.
type Reaction struct {
	Action Action
	Budget Budget
	// AvoidsNode means that the node gets no new requests until it passes a probe.
	AvoidsNode bool
	// InDoubt means that the attempt may have taken effect, or may still do so.
	InDoubt bool
}

// ReactTo judges a failed attempt. The code is empty unless the broker itself responded.
func ReactTo(ending Ending, status int, code string) Reaction {
	switch {
	case ending != Response:
		return Reaction{Action: Move, Budget: Outage, AvoidsNode: true, InDoubt: ending == Lost}
	case status == 429 && code == "overloaded":
		return Reaction{Action: Move, Budget: Capacity, AvoidsNode: true}
	case status == 429:
		return Reaction{Action: Wait, Budget: Capacity, InDoubt: code == ""}
	case status == 503:
		return Reaction{Action: Move, Budget: Election, AvoidsNode: true, InDoubt: code != "keys_unavailable"}
	case status == 507 && code != "":
		// A full node still serves pops and acks, and a full leader is about to hand over.
		return Reaction{Action: Move, Budget: Election}
	case status == 408 && code != "":
		return Reaction{Action: Move, Budget: Outage, AvoidsNode: true}
	case status == 413 || code != "" && status < 500:
		return Reaction{Action: Report, Budget: None}
	}
	return Reaction{Action: Move, Budget: Outage, AvoidsNode: true, InDoubt: true}
}

// These only set a value, or are bulk replays under a key.
var repeatableRoute = regexp.MustCompile(`^(PUT .*|POST /api/v1/(configure|dlq/replay|jobs/[^/]+/retry)` +
	`|\w+ /api/v1/consumer-groups/[^/]+/queues/[^/]+/(pause|flow))$`)

// RepeatsUnfenced reports whether an unfenced write is repeated after an attempt that may have
// applied. Only the broker's own response has a code. After "timeout", its attempt may still run.
func RepeatsUnfenced(method, path string, status int, code string) bool {
	return status == 429 || (code != "" && code != "timeout") || repeatableRoute.MatchString(method+" "+path)
}

// CommitsOnDelivery reports whether the target is a pop without a lease, in any spelling that the
// broker accepts. Its repeat would take further messages, and lose the first ones.
func CommitsOnDelivery(target string) bool {
	path, query, _ := strings.Cut(target, "?")
	// The last occurrence counts. url.ParseQuery would read a semicolon differently.
	values := map[string]string{}
	for pair := range strings.SplitSeq(query, "&") {
		name, value, _ := strings.Cut(pair, "=")
		values[unescape(name)] = unescape(value)
	}
	value := cmp.Or(values["autoAck"], values["commitOnDelivery"])
	segments := strings.Split(path, "/")
	for i, segment := range segments {
		segments[i] = unescape(segment)
	}
	return strings.HasPrefix(strings.Join(segments, "/"), "/api/v1/pop") && (value == "1" || strings.EqualFold(value, "true"))
}

// unescape returns a text with a malformed escape unchanged.
func unescape(text string) string {
	if decoded, err := url.PathUnescape(text); err == nil {
		return decoded
	}
	return text
}

// Health is the result of a probe.
type Health string

// An Unhealthy node keeps its open requests, which it may still finish. A Silent one loses them.
const (
	Healthy   Health = "healthy"
	Unhealthy Health = "unhealthy"
	Silent    Health = "silent"
)

// HealthOf judges a probe of /health. The status is 0 without a response.
func HealthOf(timedOut bool, status int, fromBroker bool) Health {
	switch {
	case timedOut || status == 503: // A node whose disk has stalled responds to little else.
		return Silent
	case fromBroker && (status == 200 || status == 401 || status == 403):
		// A token that may not read the route still shows that the node responds.
		return Healthy
	}
	return Unhealthy
}

// OneAddressPoll limits a worker's long polls with one address for a cluster, because only the end
// of a poll shows that its node is alive.
const OneAddressPoll = 5 * time.Second

// StallLimit returns the time after which a request that should be prompt is repeated on a new
// connection, or 0. This applies with one address for a cluster, where no probe can choose its
// node. Stalls counts such repeats so far.
func StallLimit(target string, bodyBytes, stalls int) time.Duration {
	route := strings.TrimPrefix(target, "/api/v1/")
	prompt := route == "kv" || route == "timers" || route == "locks"
	for _, prefix := range []string{"push", "pop", "ack", "steps", "transaction", "lease"} {
		prompt = prompt || strings.HasPrefix(route, prefix)
	}
	if !prompt || bodyBytes > 256<<10 || stalls >= 2 {
		return 0
	}
	return 4 * time.Second << stalls
}

// RepeatWindow is how long a call repeats a keyed write. The broker may hold a repeat for one more minute.
const RepeatWindow = 9 * time.Minute

// LeavesOutcomeUnknown judges the response to a keyed write that has had an attempt in doubt for the
// given time. Final says that the response has the header Queen-Final.
func LeavesOutcomeUnknown(status int, body []byte, final bool, doubt time.Duration) bool {
	if doubt >= 10*time.Minute { // The broker may have forgotten a stored result.
		return true
	}
	if final {
		return false
	}
	var fields struct {
		Success, OK *bool
		Results     []struct{ Applied *bool }
	}
	json.Unmarshal(body, &fields) // The list that a push or an ack returns has none of them.
	if status >= 300 {
		return status != 400 // That status rejects every attempt alike.
	}
	if fields.Success != nil {
		return !*fields.Success
	}
	lost := fields.OK != nil && !*fields.OK
	for _, result := range fields.Results {
		if result.Applied != nil && *result.Applied {
			return false
		}
		lost = lost || result.Applied != nil
	}
	return lost
}
