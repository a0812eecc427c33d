// Package protocol is a driver's side of the line protocol in tests/conformance/README.md.
package protocol

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"os"
	"sync"
	"sync/atomic"

	"queen"
)

// An Object is a JSON object.
type Object = map[string]any

// A Line is a command, or the ending of a call.
type Line struct {
	ID, In               int64
	Op                   string
	Kind, Message, Cause string
	DelayMs              int64
	text                 []byte
}

// An Executor runs a command. A failure is the error object of the protocol.
type Executor func(command []byte) (result any, failure Object)

var (
	output  sync.Mutex
	calls   atomic.Int64
	inboxes sync.Map
)

// Must ends the driver on an error that no scenario expects.
func Must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// Decode parses a command.
func Decode[T any](text []byte) *T {
	value := new(T)
	return Must(value, json.Unmarshal(text, value))
}

// Write sends one line.
func Write(line Object) {
	text := append(Must(json.Marshal(line)), '\n')
	output.Lock()
	defer output.Unlock()
	Must(os.Stdout.Write(text))
}

// Serve runs commands until the input ends.
func Serve(execute Executor) {
	for input := bufio.NewReader(os.Stdin); ; {
		text, err := input.ReadBytes('\n')
		if err != nil {
			return
		}
		line := Decode[Line](text)
		line.text = text
		if inbox, open := inboxes.Load(line.In); open {
			inbox.(chan *Line) <- line
		} else {
			go reply(line, execute)
		}
	}
}

// Call runs the commands of a scenario's callback. It returns the line that throws, or nil.
func Call(callback string, args Object, execute Executor) *Line {
	call, inbox := calls.Add(1), make(chan *Line, 16)
	inboxes.Store(call, inbox)
	defer inboxes.Delete(call)
	Write(Object{"call": call, "callback": callback, "args": args})
	for {
		switch line := <-inbox; line.Op {
		case "return":
			return nil
		case "throw":
			return line
		default:
			reply(line, execute)
		}
	}
}

func reply(line *Line, execute Executor) {
	if result, failure := execute(line.text); failure != nil {
		Write(Object{"id": line.ID, "error": failure})
	} else {
		Write(Object{"id": line.ID, "result": result})
	}
}

// An Endpoint is the part of a command that names a broker.
type Endpoint struct {
	URLs              []string
	CAFile, TokenFile string
}

// NewClient returns a client of the broker.
func (e Endpoint) NewClient(options ...queen.ClientOption) (*queen.Client, error) {
	if e.CAFile != "" {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(Must(os.ReadFile(e.CAFile)))
		options = append(options, queen.TLS(&tls.Config{RootCAs: roots}))
	}
	if e.TokenFile != "" {
		options = append(options, queen.TokenFile(e.TokenFile))
	}
	return queen.NewClient(e.URLs, options...)
}
