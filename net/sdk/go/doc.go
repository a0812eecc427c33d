// Package queen is the Go SDK of the Queen message broker.
//
// A [Client] connects to a node or a cluster. A [Queue] gives a queue its payload type and options,
// and pushes, pops and schedules through a client. A [Worker] calls a handler for each message.
// What the handler stages on its [Step] commits with the message's ack, in one transaction: a
// handler may run more than once, but its step commits once.
//
// Payloads and values are encoded with encoding/json. A number that is decoded into an interface
// becomes a json.Number, so that it keeps every digit.
//
// The SDK needs a cluster at format level 11, which release 0.12.0 introduced.
package queen
