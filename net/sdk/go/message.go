package queen

import (
	"cmp"
	"encoding/json"
	"regexp"
	"strings"
	"time"
)

// A Message is a delivered message with its payload.
type Message[T any] struct {
	Delivery
	Data T `json:"data"`
}

// A Delivery is everything about a delivered message but its payload.
type Delivery struct {
	ID            string            `json:"id"`
	TransactionID string            `json:"transactionId"`
	TraceID       string            `json:"traceId"`
	Queue         string            `json:"queue"`
	Partition     string            `json:"partition"`
	PartitionID   string            `json:"partitionId"`
	Offset        int64             `json:"offset"`
	Headers       map[string]string `json:"headers"`
	CreatedAt     time.Time         `json:"createdAt"`
	// Producer is the subject of the token that pushed the message.
	Producer string `json:"producerSub"`
	Group    string `json:"consumerGroup"`
	LeaseID  string `json:"leaseId"`
	// DeliveryAttempt starts at 1, and also rises when another message of the batch fails.
	DeliveryAttempt int `json:"deliveryAttempt"`
	// RetryCount is the number of retries that this message has spent in this group.
	RetryCount int `json:"retryCount"`
	// AfterExpiry means that an earlier lease on the message expired.
	AfterExpiry bool `json:"afterExpiry"`
	// ReplayOf is zero unless the message is a replayed dead letter.
	ReplayOf Original `json:"replayOf,omitzero"`
	// Tenant is empty in the default tenant.
	Tenant string `json:"tenant,omitempty"`
	// Timeline changes with each restore or forced recovery.
	Timeline string `json:"timeline,omitempty"`
	// CursorEpoch changes when the group is moved or deleted.
	CursorEpoch string `json:"cursorEpoch,omitempty"`
}

// An Original identifies the message that a replayed dead letter repeats.
type Original struct {
	MessageID     string `json:"messageId"`
	TransactionID string `json:"transactionId"`
	// Group is the consumer group whose dead letter was replayed.
	Group string `json:"consumerGroup,omitempty"`
	// CreatedAt is when the original entered its queue. It is zero if that was not recorded.
	CreatedAt time.Time `json:"createdAt,omitzero"`
	// InboxConflict means that the dead letter was a conflict of the inbox, which the replay overrides in Group.
	InboxConflict bool `json:"inboxConflict,omitempty"`
}

var dueTimeSuffix = regexp.MustCompile(`@[0-9T:-]{19}\.[0-9]{6}Z$`)

// Recurring reports whether the message is a run of a recurring timer. A [Tracer] should give it a
// new trace that links to the one in its headers.
func (d Delivery) Recurring() bool {
	return dueTimeSuffix.MatchString(cmp.Or(d.ReplayOf.TransactionID, d.TransactionID))
}

type rawMessage = Message[json.RawMessage]

// producerPartition returns the partition that the producer of a job named.
func (d *Delivery) producerPartition() string {
	// A replayed dead letter has a new id, but returns to the partition of its first one.
	for _, id := range []string{d.TransactionID, d.ReplayOf.TransactionID} {
		if name, found := strings.CutSuffix(d.Partition, "/"+id); found {
			return name
		}
	}
	// Only a replay hides a job's id; the queue may be ordered by now.
	isPlainCopy := d.ReplayOf.TransactionID == "" && strings.HasPrefix(d.TransactionID, "dlq:")
	if slash := strings.LastIndex(d.Partition, "/"); slash >= 0 && (isPlainCopy || strings.HasPrefix(d.Partition[slash:], "/dlq:")) {
		return d.Partition[:slash]
	}
	return d.Partition
}

// A batch is the response to a pop.
type batch struct {
	Messages []rawMessage
	State    []struct {
		PartitionID string
		Found       bool
		storedKey
	}
	Markers []Row
}

// partitions splits the messages by partition, and keeps their order.
func (b *batch) partitions() [][]*rawMessage {
	var partitions [][]*rawMessage
	indexes := map[string]int{}
	for i := range b.Messages {
		message := &b.Messages[i]
		index, known := indexes[message.PartitionID]
		if !known {
			index, indexes[message.PartitionID] = len(partitions), len(partitions)
			partitions = append(partitions, nil)
		}
		partitions[index] = append(partitions[index], message)
	}
	return partitions
}
