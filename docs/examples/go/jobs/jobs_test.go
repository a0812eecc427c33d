package jobs

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"queen/queentest"
)

func TestAFailedEmailIsRetriedUnderItsKeyAndAnInvalidOneIsNot(t *testing.T) {
	broker := queentest.Start(t, queentest.SettleTimeout(time.Minute))
	var keys sync.Map
	broker.Run(Mailer(broker.Client, func(_ context.Context, _, key string) error {
		if _, repeated := keys.LoadOrStore(key, true); !repeated {
			return errors.New("try again")
		}
		return nil
	}))
	for _, to := range []string{"ada@example.com", "nobody", "bob@example.com"} {
		if _, err := Emails.Push(t.Context(), broker.Client, to); err != nil {
			t.Fatal(err)
		}
	}
	broker.Advance(2 * time.Second)
	if sent, dead := queentest.Value[int](broker, "mail", "sent"), queentest.DeadLetters(broker, Emails); sent != 2 || len(dead) != 1 {
		t.Errorf("%d sent and %d dead, want 2 and 1", sent, len(dead))
	}
}
