// traced URL QUEUE pushes a large integer in a trace, forwards the reply, and prints that step's span.
// It is built together with the OpenTelemetry adapter from the SDK's README.
package main

import (
	"context"
	"fmt"
	"os"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/propagation"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"driver/protocol"
	"queen"
)

func main() {
	spans := tracetest.NewSpanRecorder()
	otel.SetTracerProvider(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans)))
	otel.SetTextMapPropagator(propagation.TraceContext{})
	client := protocol.Must(queen.NewClient(os.Args[1:2], queen.Tracing(tracer{})))
	defer client.Close()

	traced, request := otel.Tracer("test").Start(context.Background(), "request")
	protocol.Must(queen.DefineQueue[int64](os.Args[2]).Push(traced, client, 9007199254740993))

	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	if err := queen.NewWorker(client, queen.DefineQueue[any](os.Args[2]+".reply"), "g",
		func(_ context.Context, m queen.Message[any], step *queen.Step) error {
			stop()
			return queen.DefineQueue[any](os.Args[2]+".out").Stage(step, m.Data)
		}).Run(ctx); err != nil {
		panic(err)
	}
	step := spans.Ended()[0]
	fmt.Println(request.SpanContext().TraceID(), step.SpanContext().SpanID(), step.Attributes()[0].Value.AsString())
}
