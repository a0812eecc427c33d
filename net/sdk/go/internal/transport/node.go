// Package transport exchanges single HTTP/1.1 requests with one node, on pooled connections.
//
// It uses the encoder and parser of net/http, but not [http.Transport]. That type resends requests
// without telling its caller, and on cancellation discards a response that has already arrived,
// which would strand the lease of a pop.
package transport

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"
)

const (
	maxIdle = 128
	// maxIdleTime is below the broker's idle timeout of 75 seconds.
	maxIdleTime    = time.Minute
	maxHeaderBytes = 1 << 20
	maxBodyBytes   = 1 << 30
)

// A Request is sent at most once.
type Request struct {
	Method string
	// Target is the escaped path and query, relative to the node's URL.
	Target  string
	Header  http.Header
	Body    []byte
	Timeout time.Duration
	// Drain makes cancellation return a response that has already arrived.
	Drain bool
	// Unrepeatable first checks that the server has not closed the pooled connection.
	Unrepeatable bool
}

// A Response has been read completely.
type Response struct {
	Status int
	Header http.Header
	Body   []byte
}

// A Failure means that no complete response arrived.
type Failure struct {
	// Sent is false if the node cannot have received the request.
	Sent bool
	// Stale means that a pooled connection broke, so a new one may work at once.
	Stale bool
	Err   error
}

func (f *Failure) Error() string { return f.Err.Error() }
func (f *Failure) Unwrap() error { return f.Err }

// A Node owns the connections to one URL. It is safe for concurrent use.
type Node struct {
	base, address string
	tls           *tls.Config

	mu     sync.Mutex
	idle   []*connection
	closed bool
}

type connection struct {
	tcp       *net.TCPConn
	limit     io.LimitedReader
	reader    *bufio.Reader
	writer    *bufio.Writer
	idleSince time.Time
}

// NewNode checks the URL, and does not connect. The config may be nil.
func NewNode(address string, config *tls.Config) (*Node, error) {
	if strings.Contains(address, "@") {
		return nil, errors.New("a URL must not contain credentials; use the option Token")
	}
	parsed, err := url.Parse(address)
	if err != nil || parsed.Scheme != "http" && parsed.Scheme != "https" || parsed.Hostname() == "" ||
		strings.ContainsAny(address, "?#, ") {
		return nil, fmt.Errorf("malformed URL %q; use the form http://host:6632", address)
	}
	port := cmp.Or(parsed.Port(), parsed.Scheme)
	if _, err := net.LookupPort("tcp", port); err != nil {
		return nil, fmt.Errorf("malformed URL %q: %w", address, err)
	}
	node := &Node{base: strings.TrimRight(address, "/"), address: net.JoinHostPort(parsed.Hostname(), port)}
	if parsed.Scheme == "https" {
		node.tls = cmp.Or(config, &tls.Config{}).Clone()
		node.tls.ServerName = cmp.Or(node.tls.ServerName, parsed.Hostname())
		node.tls.NextProtos = nil
	}
	return node, nil
}

// Do sends the request. A network error is a [*Failure].
func (n *Node) Do(ctx context.Context, request Request) (Response, error) {
	encoded, err := http.NewRequest(request.Method, n.base+request.Target, bytes.NewReader(request.Body))
	if err != nil {
		return Response{}, err
	}
	encoded.Header = request.Header
	encoded.Host = cmp.Or(request.Header.Get("Host"), encoded.Host)
	deadline := time.Now().Add(request.Timeout)
	conn := n.takeIdle()
	for conn != nil && (request.Unrepeatable || time.Since(conn.idleSince) > time.Second) && !conn.isOpen() {
		conn.tcp.Close()
		conn = n.takeIdle()
	}
	reused := conn != nil
	if !reused {
		if conn, err = n.dial(ctx, deadline); err != nil {
			return Response{}, &Failure{Err: err}
		}
	}
	conn.tcp.SetDeadline(deadline)
	stop := context.AfterFunc(ctx, func() { conn.interrupt(request.Drain) })
	response, reusable, err := conn.exchange(encoded)
	if stop() && reusable {
		n.putIdle(conn)
		return response, nil
	}
	if err == nil {
		conn.tcp.Close()
		return response, nil
	}
	conn.tcp.SetLinger(0) // Only a reset ends a waiting pop in the broker.
	conn.tcp.Close()
	if ctx.Err() == nil {
		n.closeIdle()
	}
	stale := reused && !errors.Is(err, os.ErrDeadlineExceeded)
	return Response{}, &Failure{Sent: true, Stale: stale, Err: fmt.Errorf("%s: %w", n.base, err)}
}

// Close closes the idle connections, and the others when their requests end.
func (n *Node) Close() {
	n.mu.Lock()
	n.closed = true
	n.mu.Unlock()
	n.closeIdle()
}

func (n *Node) closeIdle() {
	for conn := n.takeIdle(); conn != nil; conn = n.takeIdle() {
		conn.tcp.Close()
	}
}

func (n *Node) takeIdle() *connection {
	n.mu.Lock()
	defer n.mu.Unlock()
	for len(n.idle) > 0 && time.Since(n.idle[0].idleSince) > maxIdleTime {
		n.idle[0].tcp.Close()
		n.idle = n.idle[1:]
	}
	if len(n.idle) == 0 {
		return nil
	}
	conn := n.idle[len(n.idle)-1]
	n.idle = n.idle[:len(n.idle)-1]
	return conn
}

func (n *Node) putIdle(conn *connection) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed || len(n.idle) == maxIdle {
		conn.tcp.Close()
		return
	}
	conn.idleSince = time.Now()
	n.idle = append(n.idle, conn)
}

func (n *Node) dial(ctx context.Context, deadline time.Time) (*connection, error) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	stream, err := new(net.Dialer).DialContext(ctx, "tcp", n.address)
	if err != nil {
		return nil, err
	}
	conn := &connection{tcp: stream.(*net.TCPConn)}
	if n.tls != nil {
		secured := tls.Client(stream, n.tls)
		if err := secured.HandshakeContext(ctx); err != nil {
			stream.Close()
			return nil, fmt.Errorf("%s: %w", n.base, err)
		}
		stream = secured
	}
	conn.limit.R = stream
	conn.reader, conn.writer = bufio.NewReader(&conn.limit), bufio.NewWriterSize(stream, 16<<10)
	return conn, nil
}

// isOpen avoids most writes to a closed connection, whose outcome would count as unknown.
func (c *connection) isOpen() bool {
	c.tcp.SetDeadline(time.Now().Add(200 * time.Microsecond))
	_, err := c.reader.Peek(1)
	return errors.Is(err, os.ErrDeadlineExceeded)
}

// interrupt ends the exchange in progress. After both directions are shut down, Linux still returns
// the bytes that it has acknowledged, and resets the connection when more arrive.
func (c *connection) interrupt(drain bool) {
	if !drain {
		c.tcp.SetDeadline(time.Now())
		return
	}
	c.tcp.CloseWrite()
	c.tcp.CloseRead()
	c.tcp.SetDeadline(time.Now().Add(2 * time.Second))
}

func (c *connection) exchange(request *http.Request) (result Response, reusable bool, err error) {
	// A server can reject a large body before it has read it, so a failed write may have a response.
	writeErr := cmp.Or(request.Write(c.writer), c.writer.Flush())
	c.limit.N = maxHeaderBytes
	response, err := http.ReadResponse(c.reader, request)
	for err == nil && response.StatusCode < 200 {
		response, err = http.ReadResponse(c.reader, request)
	}
	if err != nil {
		return Response{}, false, cmp.Or(writeErr, err)
	}
	c.limit.N = maxBodyBytes
	var body bytes.Buffer
	body.Grow(int(min(response.ContentLength, 1<<20)) + bytes.MinRead)
	if _, err := body.ReadFrom(response.Body); err != nil {
		return Response{}, false, err
	}
	reusable = writeErr == nil && !response.Close && c.reader.Buffered() == 0
	return Response{response.StatusCode, response.Header, body.Bytes()}, reusable, nil
}
