package identity

import (
	"slices"
	"strings"
)

const (
	returnMark    = "+" // the chain has come back to a queue, or no record rules that out
	maxDelayMarks = 16
	maxVisitMarks = 8
)

// delayMark stands for a delayed message from a step on the queue source to the queue target.
func delayMark(source, target string) string { return shortDigest(source + "\x00" + target) }

// delayMarks returns what remains of a trail when a round of a loop starts.
func delayMarks(trail []string) []string {
	return slices.DeleteFunc(slices.Clone(trail), func(mark string) bool { return strings.HasPrefix(mark, "+") })
}

func visitMark(queue string) string { return "+" + shortDigest(queue) }

// hasReturned reports whether the chain may have come back to one of its queues, here or earlier.
func hasReturned(trail []string, queue string) bool {
	return len(trail) > 0 && (slices.Contains(trail, returnMark) || slices.Contains(trail, visitMark(queue)))
}

// extendTrail returns the trail of an output of a step on the queue.
func extendTrail(trail []string, queue string, output *Output) []string {
	var added []string
	if output.Delayed {
		added = []string{delayMark(queue, output.Queue)}
	}
	delays := delayMarks(trail)
	isFull := len(trail)-len(delays) >= maxVisitMarks
	// A full trail could miss a return, so it assumes one.
	if isFull || hasReturned(trail, queue) || len(delays)+len(added) > maxDelayMarks {
		delays = append(delays, added...)
		return append([]string{returnMark}, delays[max(0, len(delays)-maxDelayMarks):]...)
	}
	return slices.Concat(trail, []string{visitMark(queue)}, added)
}
