package queen

import (
	"context"
	"maps"
)

// A Tracer connects the SDK to a tracing library. It must be safe for concurrent use.
type Tracer interface {
	// Inject writes the trace of ctx to the headers traceparent, tracestate and baggage.
	Inject(ctx context.Context, headers map[string]string)
	// StartStep starts a span that continues the trace in the message's headers. It returns a child
	// of ctx for the handler, and a function that the worker calls once when the step is decided.
	// The outcome is committed, retried, dead_lettered, handed_back, conflict or lease_lost.
	StartStep(ctx context.Context, message Delivery) (_ context.Context, end func(outcome string, err error))
}

// withTrace returns a copy of headers with as much of the trace as fits the broker's default limits.
// Explicit headers win.
func withTrace(ctx context.Context, tracer Tracer, headers map[string]string) map[string]string {
	const maxCount, maxBytes = 64, 8192
	if tracer == nil {
		return headers
	}
	trace, result, size := map[string]string{}, map[string]string{}, 0
	tracer.Inject(ctx, trace)
	maps.Copy(result, headers)
	for name, value := range headers {
		size += len(name) + len(value)
	}
	for _, name := range []string{"traceparent", "tracestate", "baggage"} {
		if _, explicit := headers[name]; explicit || trace[name] == "" {
			continue
		}
		if size += len(name) + len(trace[name]); size > maxBytes || len(result) >= maxCount {
			break
		}
		result[name] = trace[name]
	}
	return result
}
