package queen_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"queen"
	"queen/queentest"
)

const deadline = 2 * time.Minute

type raw = json.RawMessage

var (
	input  = queen.DefineQueue[int]("input", queen.RetryLimit(1))
	output = queen.DefineQueue[any]("output")
)

// exampleTB lets the examples share a test broker.
type exampleTB struct {
	testing.TB
	cleanups []func()
}

func (*exampleTB) Helper()                           {}
func (*exampleTB) Fatalf(format string, args ...any) { log.Panicf(format, args...) }
func (*exampleTB) Errorf(format string, args ...any) { log.Panicf(format, args...) }
func (t *exampleTB) Cleanup(cleanup func())          { t.cleanups = append(t.cleanups, cleanup) }

func (t *exampleTB) TempDir() string {
	directory := must(os.MkdirTemp("", "queen"))
	t.Cleanup(func() { os.RemoveAll(directory) })
	return directory
}

// client is that of the examples.
var client *queen.Client

func TestMain(m *testing.M) {
	t := new(exampleTB)
	client = start(t).Client
	m.Run()
	for _, cleanup := range slices.Backward(t.cleanups) {
		cleanup()
	}
}

var quiet = queen.Logger(slog.New(slog.DiscardHandler))

func start(t testing.TB, options ...queentest.Option) *queentest.Broker {
	return queentest.Start(t, append([]queentest.Option{queentest.SettleTimeout(deadline), queentest.ClientOptions(quiet)}, options...)...)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func errorOf[T any](_ T, err error) error { return err }

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func is(t *testing.T, err error, targets ...error) {
	t.Helper()
	for _, target := range targets {
		if !errors.Is(err, target) {
			t.Fatalf("got error %v, want %v", err, target)
		}
	}
}

func contains(t *testing.T, value any, part string) {
	t.Helper()
	if text := fmt.Sprint(value); !strings.Contains(text, part) {
		t.Fatalf("%q lacks %q", text, part)
	}
}

func eventually(t *testing.T, condition func() bool) {
	t.Helper()
	for end := time.Now().Add(deadline); !condition(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("timed out")
		}
	}
}

func pushJSON(b *queentest.Broker, queue string, payloads ...string) {
	for _, payload := range payloads {
		must(queen.DefineQueue[raw](queue).Push(context.Background(), b.Client, raw(payload)))
	}
}

func newWorker(client *queen.Client, handler func(context.Context, *queen.Step) error, options ...queen.WorkerOption) *queen.Worker {
	return queen.NewWorker(client, input, "g", func(ctx context.Context, _ queen.Message[int], step *queen.Step) error {
		return handler(ctx, step)
	}, options...)
}

func succeed(context.Context, *queen.Step) error { return nil }
