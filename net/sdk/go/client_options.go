package queen

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"
)

// A ClientOption configures [NewClient].
type ClientOption func(*clientConfig) error

type clientConfig struct {
	timeout, retryDelay         time.Duration
	attempts, throttledAttempts int
	token                       func(ctx context.Context, refresh bool) (string, error)
	header                      http.Header
	tls                         *tls.Config
	log                         *slog.Logger
	tracer                      Tracer
}

func applyOptions[C any, O ~func(*C) error](config *C, options []O) error {
	for _, option := range options {
		if option == nil {
			return errors.New("queen: an option is nil")
		}
		if err := option(config); err != nil {
			return err
		}
	}
	return nil
}

func checkPositive(option string, value int) error {
	if value < 1 {
		return fmt.Errorf("queen: %s is %d, but must be at least 1", option, value)
	}
	return nil
}

// Token sets a fixed bearer token.
func Token(token string) ClientOption {
	return TokenFunc(func(context.Context, bool) (string, error) { return token, nil })
}

// TokenFile reads the bearer token from a file: in [NewClient], and again after every 401.
func TokenFile(path string) ClientOption {
	return func(c *clientConfig) error {
		var mu sync.Mutex
		var token string
		c.token = func(_ context.Context, refresh bool) (string, error) {
			mu.Lock()
			defer mu.Unlock()
			if refresh || token == "" {
				content, err := os.ReadFile(path)
				if token = strings.TrimSpace(string(content)); err != nil || token == "" {
					return "", cmp.Or(err, fmt.Errorf("%s is empty", path))
				}
			}
			return token, nil
		}
		if _, err := c.token(context.Background(), true); err != nil {
			return fmt.Errorf("queen: TokenFile: %w", err)
		}
		return nil
	}
}

// TokenFunc sets a function that is called before every request, also concurrently. After a 401,
// refresh is true. The function must return when its context ends, and its errors are retried.
//
// Callers share requests, so the context has none of their values. Use one client for each tenant.
func TokenFunc(token func(ctx context.Context, refresh bool) (string, error)) ClientOption {
	return func(c *clientConfig) error { c.token = token; return nil }
}

// TLS configures the connections to https URLs.
func TLS(config *tls.Config) ClientOption {
	return func(c *clientConfig) error { c.tls = config; return nil }
}

// HTTPHeader sets a header of every request, which may be Host.
func HTTPHeader(name, value string) ClientOption {
	return func(c *clientConfig) error {
		if name == "" || strings.ContainsAny(name, " :\r\n") || strings.ContainsAny(value, "\r\n") {
			return fmt.Errorf("queen: HTTPHeader %q has an invalid name or value", name)
		}
		c.header.Set(name, value)
		return nil
	}
}

// RequestTimeout limits each attempt of a request. The default is 30 seconds.
func RequestTimeout(timeout time.Duration) ClientOption {
	return func(c *clientConfig) error {
		c.timeout = min(timeout, Forever/2) // A long poll adds its wait.
		_, err := toUnits("RequestTimeout", timeout, time.Millisecond)
		return err
	}
}

// RequestAttempts limits the attempts of a call that meets network errors or 5xx responses. The
// default is 3, and every URL is tried at least once. Workers retry without a limit.
func RequestAttempts(attempts int) ClientOption {
	return func(c *clientConfig) error {
		c.attempts = attempts
		return checkPositive("RequestAttempts", attempts)
	}
}

// ThrottledAttempts limits the attempts of a call that gets a 429, as from a full queue. The
// default is 10.
func ThrottledAttempts(attempts int) ClientOption {
	return func(c *clientConfig) error {
		c.throttledAttempts = attempts
		return checkPositive("ThrottledAttempts", attempts)
	}
}

// RequestBackoff sets the first delay between attempts, which then doubles. The default is a second.
func RequestBackoff(delay time.Duration) ClientOption {
	return func(c *clientConfig) error {
		c.retryDelay = delay
		_, err := toUnitsOrZero("RequestBackoff", delay, time.Millisecond)
		return err
	}
}

// Logger sets the destination of warnings and worker events. The default is [slog.Default].
func Logger(logger *slog.Logger) ClientOption {
	return func(c *clientConfig) error { c.log = cmp.Or(logger, c.log); return nil }
}

// Tracing propagates traces through messages, and reports each step as a span.
func Tracing(tracer Tracer) ClientOption {
	return func(c *clientConfig) error { c.tracer = tracer; return nil }
}
