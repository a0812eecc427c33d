// Package queentest runs a real broker on a manual clock, for tests of workers.
//
// It starts the program that the variable QUEEND names, or queend on the path. Its functions end
// the test on an error, so call them from the test's goroutine.
package queentest

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"queen"
	"queen/internal/testhook"
)

const pollInterval = 5 * time.Millisecond

// A Broker lives as long as its test. It observes every worker of this process that uses its URL.
type Broker struct {
	URL string
	// Client is closed with the broker.
	Client *queen.Client

	t      testing.TB
	config config
	hooks  testhook.Hooks
	admin  *queen.Client // works even if the test closes Client
	relays []*relay

	advanced time.Duration // how far the clock has been moved
}

// An Option configures [Start].
type Option func(*config)

type config struct {
	scheme        string
	environment   []string
	forkArguments []string
	clientOptions []queen.ClientOption
	settleTimeout time.Duration
}

// Setting sets one of the broker's environment variables.
func Setting(name, value string) Option {
	return func(c *config) {
		if c.environment = append(c.environment, name+"="+value); name == "QUEEN_TLS_CERT" {
			c.scheme = "https"
		}
	}
}

// Fork starts the broker with the state in a copy of an archive. The flags are those of
// "queend --fork", such as "--before-entry=4127". Without any, the fork has all entries.
func Fork(archive string, flags ...string) Option {
	return func(c *config) { c.forkArguments = append([]string{"--fork", archive}, flags...) }
}

// ClientOptions sets the options of all clients, such as the token that the settings require.
func ClientOptions(options ...queen.ClientOption) Option {
	return func(c *config) { c.clientOptions = append(c.clientOptions, options...) }
}

// SettleTimeout limits each wait for the workers. The default is ten seconds.
func SettleTimeout(timeout time.Duration) Option {
	return func(c *config) { c.settleTimeout = timeout }
}

// Start starts a broker in a temporary directory. It is empty, unless it is a [Fork].
func Start(t testing.TB, options ...Option) *Broker {
	t.Helper()
	environment := []string{"QUEEN_CLOCK=manual", "QUEEN_RAFT_DISK_HIGH_PCT=100"}
	b := &Broker{t: t, config: config{scheme: "http", environment: environment, settleTimeout: 10 * time.Second}}
	for _, option := range options {
		option(&b.config)
	}
	b.URL = b.config.scheme + "://127.0.0.1:" + startBroker(t, b.config.environment, b.config.forkArguments)
	for _, address := range []string{b.URL, strings.Replace(b.URL, "127.0.0.1", "localhost", 1)} {
		testhook.Brokers.Store(address, &b.hooks)
		t.Cleanup(func() { testhook.Brokers.Delete(address) })
	}
	b.admin, b.Client = b.NewClient(), b.NewClient()
	return b
}

// NewClient returns another client that is closed with the broker.
func (b *Broker) NewClient(options ...queen.ClientOption) *queen.Client {
	b.t.Helper()
	client, err := queen.NewClient([]string{b.URL}, slices.Concat(b.config.clientOptions, options)...)
	must(b.t, err)
	b.t.Cleanup(func() { client.Close() })
	return client
}

// Run runs a worker until the test ends or calls stop. It returns once the worker has subscribed.
func (b *Broker) Run(worker *queen.Worker) (stop func()) {
	b.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := worker.Run(ctx); err != nil {
			b.t.Errorf("queentest: the worker failed: %v", err)
		}
	}()
	stop = func() {
		cancel()
		<-ended
	}
	b.t.Cleanup(stop)
	for deadline := time.After(b.config.settleTimeout); worker.Health().State != "running"; {
		select {
		case <-ended:
			b.t.Fatal("queentest: the worker has ended")
		case <-deadline:
			b.t.Fatal("queentest: the worker did not start")
		case <-time.After(pollInterval):
		}
	}
	return stop
}

// LoseNextLease makes a worker's next commit find its lease gone, so that its handlers run again.
func (b *Broker) LoseNextLease() { b.hooks.LostLeases.Add(1) }

// LoseNextAnswer lets the next commit or transaction reach the broker, and drops its response.
func (b *Broker) LoseNextAnswer() { b.hooks.LostResponses.Add(1) }

// Payloads returns the payloads that a queue still stores, by time, partition and offset. The clock
// is frozen between calls of [Broker.Advance], so only each partition's payloads are in the order
// of their pushes. It consumes nothing, and logs a warning if an empty result may be due to retention.
// go test prints that warning only with -v, or if the test fails. The queue's name is not checked.
func Payloads[T any](b *Broker, queue queen.Queue[T]) (payloads []T) {
	b.t.Helper()
	messages := list[queen.Message[json.RawMessage]](b, "messages?from=1970-01-01T00:00:00Z&queue="+url.QueryEscape(queue.Name()))
	if len(messages) == 0 && b.hasOutlastedRetention(queue.Name()) {
		b.t.Logf("queentest: Payloads found nothing in %q, but retention may have deleted messages; read them before you advance the clock that far", queue.Name())
	}
	slices.SortFunc(messages, func(a, b queen.Message[json.RawMessage]) int {
		return cmp.Or(a.CreatedAt.Compare(b.CreatedAt), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	})
	for _, message := range messages {
		payload, err := queue.Decode(message.Data)
		must(b.t, err)
		payloads = append(payloads, payload)
	}
	return payloads
}

// hasOutlastedRetention reports whether the clock has moved by one of the queue's retention times.
func (b *Broker) hasOutlastedRetention(queue string) bool {
	b.t.Helper()
	var page struct {
		Queues []struct {
			Name    string
			Options struct {
				RetentionEnabled                                                bool
				RetentionSeconds, CompletedRetentionSeconds, MaxWaitTimeSeconds float64
			}
		}
	}
	b.do("GET", "resources/queues?q="+url.QueryEscape(queue), nil, &page)
	passed := func(seconds float64) bool { return seconds > 0 && seconds <= b.advanced.Seconds() }
	for _, row := range page.Queues {
		if options := row.Options; row.Name == queue {
			return passed(options.MaxWaitTimeSeconds) ||
				options.RetentionEnabled && (passed(options.RetentionSeconds) || passed(options.CompletedRetentionSeconds))
		}
	}
	return false
}

// A DeadLetter is a message that a consumer group could not handle.
type DeadLetter struct {
	queen.Message[json.RawMessage]
	Error string `json:"errorMessage"`
}

// DeadLetters returns a queue's dead letters, oldest first.
func DeadLetters[T any](b *Broker, queue queen.Queue[T]) []DeadLetter {
	b.t.Helper()
	letters := list[DeadLetter](b, "dlq?queue="+url.QueryEscape(queue.Name()))
	slices.Reverse(letters)
	return letters
}

// Value returns the value of a key, such as a partition's state. The key must exist.
func Value[T any](b *Broker, namespace, key string) (value T) {
	b.t.Helper()
	_, err := b.admin.Get(context.Background(), namespace, key, &value)
	must(b.t, err)
	return value
}

func list[R any](b *Broker, query string) (rows []R) {
	b.t.Helper()
	for {
		var page struct{ Messages []R }
		b.do("GET", fmt.Sprintf("%s&limit=1000&offset=%d", query, len(rows)), nil, &page)
		if len(page.Messages) == 0 {
			return rows
		}
		rows = append(rows, page.Messages...)
	}
}

func (b *Broker) do(method, path string, body, result any) {
	b.t.Helper()
	must(b.t, b.admin.Do(context.Background(), method, "/api/v1/"+path, body, result))
}
