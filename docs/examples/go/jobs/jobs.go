// Package jobs sends emails in parallel, and retries each one separately.
package jobs

import (
	"context"
	"fmt"
	"strings"
	"time"

	"queen"
)

// Emails holds addresses.
var Emails = queen.DefineQueue[string]("emails",
	queen.Unordered(), queen.RetryLimit(5), queen.RetryDelay(time.Second), queen.RetryBackoff(2))

// Mailer returns the worker.
func Mailer(client *queen.Client, send func(ctx context.Context, to, idempotencyKey string) error) *queen.Worker {
	return queen.NewWorker(client, Emails, "mailer", func(ctx context.Context, m queen.Message[string], step *queen.Step) error {
		if !strings.Contains(m.Data, "@") {
			return queen.NonRetryable(fmt.Errorf("invalid address %q", m.Data))
		}
		if err := send(ctx, m.Data, step.Key()); err != nil {
			return err
		}
		return step.Incr("mail", "sent", 1, queen.Forever)
	}, queen.Concurrency(50))
}
