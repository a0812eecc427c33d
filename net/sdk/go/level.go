package queen

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"queen/internal/transport"
)

// The format level that this SDK needs, and the release that introduced it.
const (
	requiredLevel   = 11
	requiredRelease = "0.12.0"
)

const (
	healthPath      = "/health"
	codeLevelTooLow = "cluster_version"
)

// A levelCheck keeps requests from a cluster below the required level, because a broker of an earlier
// release would ignore the header Queen-Level and execute them. It is safe for concurrent use.
type levelCheck struct {
	passed atomic.Bool
	reads  sync.Map // from levelSource to the *levelRead in flight
}

// A call that has refreshed its token must not share a read that uses the refused one.
type levelSource struct {
	node    int
	refresh bool
}

type levelRead struct {
	done      chan struct{}
	err       error
	abandoned bool // the context of its sender has ended, so err says nothing about the node
}

// checkLevel precedes each attempt of a request. Until a node has shown the required level, it reads
// the level from r.node, once for all concurrent calls.
func (c *Client) checkLevel(ctx context.Context, r *request, refresh bool) error {
	if path, _, _ := strings.Cut(r.path, "?"); path == healthPath {
		return nil
	}
	for !c.level.passed.Load() {
		source := levelSource{r.node, refresh}
		entry, shared := c.level.reads.LoadOrStore(source, &levelRead{done: make(chan struct{})})
		read := entry.(*levelRead)
		if !shared {
			return c.readLevel(ctx, source, read)
		}
		select {
		case <-read.done:
			if !read.abandoned {
				return read.err
			}
		case <-ctx.Done():
			return contextError(ctx)
		}
	}
	return nil
}

func (c *Client) readLevel(ctx context.Context, source levelSource, read *levelRead) error {
	defer close(read.done)
	defer c.level.reads.Delete(source)
	if c.level.passed.Load() { // Another read has just ended.
		return nil
	}
	read.abandoned = true // This stays if the token function panics.
	health := &request{method: "GET", path: healthPath, node: source.node, judge: judgeLevel}
	if read.err = c.attempt(ctx, health, nil, c.config.timeout, source.refresh); read.err == nil {
		c.level.passed.Store(true)
	}
	read.abandoned = ctx.Err() != nil
	return read.err
}

// judgeLevel returns nil if a response of the health route shows the required level. Only a healthy
// node knows that the level is lower. Any other counts as unavailable, unless it has refused the token.
func judgeLevel(response transport.Response) error {
	var health struct {
		Reason string
		Raft   struct{ ClusterVersion *int }
	}
	if json.Unmarshal(response.Body, &health) == nil && health.Raft.ClusterVersion != nil {
		level := *health.Raft.ClusterVersion
		if level >= requiredLevel {
			return nil
		}
		if response.Status == 200 {
			return &Error{Status: 409, Code: codeLevelTooLow, Message: fmt.Sprintf(
				"the cluster is at format level %d, but this SDK needs level %d: upgrade every node to %s, then run `queenctl cluster format %[2]d`",
				level, requiredLevel, requiredRelease)}
		}
	}
	failure := errorOfResponse(response)
	failure.Message = cmp.Or(health.Reason, failure.Message)
	if !failure.transient() && failure.Status != 401 && failure.Status != 403 {
		failure.Code = "" // The caller would take a code such as not_found for the result of its own request.
	}
	return failure
}

// isLevelTooLow reports whether checkLevel or the broker has refused a request because of the cluster's level.
func isLevelTooLow(err error) bool {
	response, ok := as[*Error](err)
	return ok && response.Code == codeLevelTooLow
}
