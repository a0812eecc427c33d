// Books payments for conformance/go_cost.py. The arguments are a URL, a queue, a count and the OnceField.
package main

import (
	"context"
	"log"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"queen"
)

type payment struct {
	ID string `json:"id"`
	account
}

type account struct {
	Cents int64 `json:"cents"`
}

func main() {
	client, err := queen.NewClient(os.Args[1:2])
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	name := os.Args[2]
	receipts, reminders := queen.DefineQueue[account](name+".out"), queen.DefineQueue[string](name+".due")
	book := func(ctx context.Context, m queen.Message[payment], step *queen.Step, state *account) error {
		if first, err := step.Once(ctx, m.Data.ID, time.Hour); !first {
			return err
		}
		state.Cents += m.Data.Cents
		receipts.Stage(step, *state)
		return reminders.StageTimer(step, m.Data.ID, m.Data.ID, queen.Timing{Delay: time.Hour})
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var committed atomic.Int64
	count := func(event queen.Event) {
		if event.Kind == queen.EventCommitted && strconv.FormatInt(committed.Add(1), 10) == os.Args[3] {
			stop()
		}
	}
	worker := queen.NewStatefulWorker(client, queen.DefineQueue[payment](name), name, queen.State[account]{Namespace: name, Forever: true},
		book, queen.Concurrency(32), queen.OnceField(os.Args[4]), queen.OnEvent(count))
	if err := worker.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
