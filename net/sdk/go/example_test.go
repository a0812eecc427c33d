package queen_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"queen"
)

func ExampleNewStatefulWorker() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	deposits := queen.DefineQueue[int64]("deposits", queen.DeliveryLimit(5))
	if _, err := deposits.Push(ctx, client, 500, queen.Partition("ada")); err != nil {
		log.Fatal(err)
	}

	balances := queen.State[int64]{Namespace: "balances", Forever: true}
	worker := queen.NewStatefulWorker(client, deposits, "billing", balances,
		func(ctx context.Context, m queen.Message[int64], step *queen.Step, balance *int64) error {
			*balance += m.Data
			stop() // A running handler still commits.
			return nil
		})
	if err := worker.Run(ctx); err != nil {
		log.Fatal(err)
	}

	var balance int64
	_, err := client.Get(context.Background(), "balances", "ada", &balance)
	fmt.Println(balance, err)
	// Output: 500 <nil>
}

func ExampleQueue_Job() {
	ctx := context.Background()
	emails := queen.DefineQueue[string]("emails", queen.Unordered())
	pushed, err := emails.Push(ctx, client, "ada@example.com", queen.TransactionID("welcome"), queen.Delay(time.Hour))
	if err != nil {
		log.Fatal(err)
	}
	job, err := emails.Job(ctx, client, pushed.JobName)
	fmt.Println(job.Name, job.Status, err)
	fmt.Println(emails.CancelJob(ctx, client, pushed.JobName))
	// Output:
	// Default/welcome scheduled <nil>
	// cancelled true <nil>
}

func ExampleTx() {
	ctx := context.Background()
	tickets := queen.DefineQueue[string]("tickets")
	for _, guest := range []string{"ada", "bob"} {
		tx := client.NewTx(ctx)
		tx.Incr("seats", "sold", 1, queen.Forever, queen.AtMost(1))
		tickets.Stage(tx, guest) // Commit returns its error.
		if err := tx.Commit(ctx); errors.Is(err, queen.ErrConflict) {
			fmt.Println("sold out for", guest)
		} else if err != nil {
			log.Fatal(err)
		}
	}
	// Output: sold out for bob
}

func ExampleClient_Lock() {
	ctx := context.Background()
	lock, err := client.Lock(ctx, "report", time.Minute)
	if err != nil {
		log.Fatal(err)
	}
	err = lock.Run(ctx, func(ctx context.Context) error {
		tx := client.NewTx(ctx)
		tx.Guard(lock)
		tx.Put("reports", "today", "done", 24*time.Hour)
		return tx.Commit(ctx)
	})
	fmt.Println(err, lock.Held())
	// Output: <nil> false
}

func ExampleWorkflow() {
	ctx := context.Background()
	checkout := queen.DefineWorkflow[[]string, int64]("checkout")
	for range 2 {
		fmt.Println(checkout.Start(ctx, client, "order-7", []string{"tea"}))
	}
	// Output:
	// true <nil>
	// false <nil>
}
