package queen

import "time"

// A QueueOption is part of a queue's definition. Settings without an option keep the broker's value.
type QueueOption func(*definition) error

// QueueSetting sets any queue option by its name in the HTTP API. A nil value resets it.
func QueueSetting(name string, value any) QueueOption {
	return func(d *definition) error { d.options[name] = value; return nil }
}

func queueDuration(option, name string, duration, unit time.Duration) QueueOption {
	return func(d *definition) (err error) {
		d.options[name], err = toUnitsOrZero(option, duration, unit)
		return err
	}
}

// Unordered makes a job queue, whose messages are leased, retried and cancelled independently.
func Unordered() QueueOption { return QueueSetting("unordered", true) }

// LeaseTime sets the lease of a pop that names none. Workers use [Lease].
func LeaseTime(duration time.Duration) QueueOption {
	return queueDuration("LeaseTime", "leaseTime", duration, time.Second)
}

// RetryLimit sets how often a failed message is retried before it is dead-lettered.
func RetryLimit(limit int) QueueOption { return QueueSetting("retryLimit", limit) }

// RetryDelay sets the queue's delay after the first failure of a message.
func RetryDelay(duration time.Duration) QueueOption {
	return queueDuration("RetryDelay", "retryDelay", duration, time.Millisecond)
}

// RetryBackoff sets the factor between successive retry delays.
func RetryBackoff(factor float64) QueueOption { return QueueSetting("retryBackoff", factor) }

// RetryDelayMax limits the queue's retry delays.
func RetryDelayMax(duration time.Duration) QueueOption {
	return queueDuration("RetryDelayMax", "retryDelayMax", duration, time.Millisecond)
}

// DeliveryLimit dead-letters a message whose lease has expired this often, as after crashes.
func DeliveryLimit(limit int) QueueOption { return QueueSetting("deliveryLimit", limit) }

// DedupWindow sets how long a [TransactionID] is remembered.
func DedupWindow(duration time.Duration) QueueOption {
	return queueDuration("DedupWindow", "dedupWindowSeconds", duration, time.Second)
}

// MaxStoredBytes sets the size at which the queue rejects pushes.
func MaxStoredBytes(limit int64) QueueOption { return QueueSetting("maxStoredBytes", limit) }
