package queen

import (
	"cmp"
	"context"
	"errors"
)

const (
	// What the broker accepts in one request by default, less a margin for the envelope.
	maxRequestItems = 25_000
	maxRequestBytes = 60 << 20
	// Parts are smaller, so that other clients get their turn between them.
	maxPartItems = 5000
	maxPartBytes = 8 << 20
)

var errPartNotSent = errors.New("queen: not sent, because an earlier part of the batch failed")

// splitPush divides messages that the broker would refuse in one request.
func splitPush(messages []outgoing) (parts [][]outgoing) {
	bytes := 0
	for _, message := range messages {
		// The broker counts 1 KiB extra for each item, and up to 1 KiB of its names four times.
		bytes += 1024 + message.size() + 3*min(len(*message.Partition)+len(message.TransactionID), 1024)
	}
	if len(messages) <= maxRequestItems && bytes <= maxRequestBytes {
		return [][]outgoing{messages}
	}
	start, bytes := 0, 0
	for i, message := range messages {
		if i > start && (i-start == maxPartItems || bytes+message.size() > maxPartBytes) {
			parts, start, bytes = append(parts, messages[start:i]), i, 0
		}
		bytes += message.size()
	}
	return append(parts, messages[start:])
}

// pushInParts sends one request at a time and fills in the results. It returns the first failure,
// after which it sends nothing, so that no partition has a gap.
func pushInParts(ctx context.Context, client *Client, queue definition, messages []outgoing, results []*PushResult) (failure error) {
	for _, part := range splitPush(messages) {
		var rows []pushRow
		err := errPartNotSent
		if failure == nil {
			rows, err = client.pushes.push(ctx, queue, part)
			failure = err
		}
		for i, result := range results[:len(part)] {
			if result.Err = err; err != nil {
				continue
			}
			result.MessageID, result.Duplicate = rows[i].MessageID, rows[i].Status == "duplicate"
			if rows[i].Status != "queued" && !result.Duplicate {
				result.Err = &Error{Status: 200, Code: "push_rejected", Message: rows[i].Error}
				failure = cmp.Or(failure, result.Err)
			}
		}
		results = results[len(part):]
	}
	return failure
}
