// Statistics counts each customer's orders in the application of docs/billing-tutorial.md. It has
// its own consumer group, so it receives every order independently of the other workers.
package main

import (
	"cmp"
	"context"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"queen"
)

type order struct {
	Cents int64 `json:"cents"`
}

type totals struct {
	Orders int64 `json:"orders"`
	Cents  int64 `json:"cents"`
}

var orders = queen.DefineQueue[order]("orders", queen.DeliveryLimit(5))

func count(_ context.Context, m queen.Message[order], _ *queen.Step, customer *totals) error {
	customer.Orders++
	customer.Cents += m.Data.Cents
	return nil
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var options []queen.ClientOption
	if path := os.Getenv("QUEEN_TOKEN_FILE"); path != "" {
		options = append(options, queen.TokenFile(path))
	}
	urls := strings.Split(cmp.Or(os.Getenv("QUEEN_URL"), "http://127.0.0.1:6632"), ",")
	client, err := queen.NewClient(urls, options...)
	if err != nil {
		return err
	}
	defer client.Close()
	state := queen.State[totals]{Namespace: "statistics", Forever: true}
	return queen.NewStatefulWorker(client, orders, "statistics", state, count).Run(ctx)
}

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}
