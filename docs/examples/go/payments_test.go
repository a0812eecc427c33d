package payments

import (
	"slices"
	"testing"
	"time"

	"queen"
	"queen/queentest"
)

func TestARepeatedPaymentHasOneReceiptAndOneReminderDespiteFaults(t *testing.T) {
	broker := queentest.Start(t, queentest.SettleTimeout(time.Minute))
	broker.Run(Billing(broker.Client))
	pay := func(payment Payment) {
		if _, err := Payments.Push(t.Context(), broker.Client, payment, queen.Partition("ada")); err != nil {
			t.Fatal(err)
		}
		broker.Settle()
	}

	broker.LoseNextLease()
	pay(Payment{"a", 500})
	pay(Payment{"a", 500})
	broker.LoseNextAnswer()
	pay(Payment{"b", 250})
	if got, want := queentest.Payloads(broker, Receipts), []Receipt{{"a", 500}, {"b", 750}}; !slices.Equal(got, want) {
		t.Errorf("receipts = %v, want %v", got, want)
	}

	broker.Advance(23 * time.Hour)
	if got := queentest.Payloads(broker, Reminders); len(got) != 0 {
		t.Errorf("reminders after 23 hours = %v, want none", got)
	}
	broker.Advance(2 * time.Hour)
	if got := queentest.Payloads(broker, Reminders); len(got) != 2 {
		t.Errorf("reminders after 25 hours = %v, want two", got)
	}
}
