// Package payments bills customers. A provider may send one payment twice; Once gives it one
// receipt and one reminder.
package payments

import (
	"context"
	"errors"
	"time"

	"queen"
)

// A Payment is pushed to its customer's partition.
type Payment struct {
	ID    string `json:"paymentId"`
	Cents int64  `json:"cents"`
}

// Validate runs on every push and delivery.
func (p Payment) Validate() error {
	if p.ID == "" {
		return errors.New("paymentId is missing")
	}
	return nil
}

// A Receipt has the balance after a payment.
type Receipt struct {
	ID      string `json:"paymentId"`
	Balance int64  `json:"balance"`
}

// A Reminder follows a day after a payment.
type Reminder struct {
	ID string `json:"paymentId"`
}

// An Account is the state of a customer.
type Account struct {
	Balance int64 `json:"balance"`
}

// The queues are those of the TypeScript example, so both workers can share the group.
var (
	Payments  = queen.DefineQueue[Payment]("payments", queen.DeliveryLimit(5))
	Receipts  = queen.DefineQueue[Receipt]("receipts")
	Reminders = queen.DefineQueue[Reminder]("reminders")
)

// Billing returns the worker.
func Billing(client *queen.Client) *queen.Worker {
	accounts := queen.State[Account]{Namespace: "accounts", Forever: true}
	return queen.NewStatefulWorker(client, Payments, "billing", accounts, bill, queen.Concurrency(32))
}

func bill(ctx context.Context, m queen.Message[Payment], step *queen.Step, account *Account) error {
	id := m.Data.ID
	if first, err := step.Once(ctx, id, 30*24*time.Hour); !first {
		return err
	}
	account.Balance += m.Data.Cents
	if err := Receipts.Stage(step, Receipt{id, account.Balance}); err != nil {
		return err
	}
	return Reminders.StageTimer(step, id, Reminder{id}, queen.Timing{Delay: 24 * time.Hour})
}
