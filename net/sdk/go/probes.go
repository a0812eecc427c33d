package queen

import (
	"context"
	"errors"
	"net"
	"time"

	"queen/internal/transport"
)

// probe checks a node's health, so that no request has to wait for a node that is down.
func (c *Client) probe(node int) {
	healthy, _ := c.checkHealth(context.Background(), node)
	c.router.recordHealth(node, healthy, time.Now())
}

// watchSilence runs while an attempt waits. A frozen or unplugged node closes no connection, so its
// requests would otherwise wait for their timeout, long after the cluster has elected another leader.
func (c *Client) watchSilence(ctx context.Context, node int) {
	for waiting := true; waiting; waiting = sleep(ctx, silenceTime) {
		began := time.Now()
		if !c.router.beginSilenceCheck(node, began) {
			continue
		}
		if _, silent := c.checkHealth(ctx, node); !silent {
			continue
		}
		for offset := 1; offset < len(c.nodes); offset++ {
			if healthy, _ := c.checkHealth(ctx, (node+offset)%len(c.nodes)); healthy {
				c.router.abandon(node, began)
				break
			}
		}
	}
}

// checkHealth does not count a refused connection as silence, because a node that is shutting down
// still responds to its open requests. A 503 counts: a node whose disk has stalled responds to little else.
func (c *Client) checkHealth(ctx context.Context, node int) (healthy, silent bool) {
	ctx, end, err := c.requests.begin(ctx)
	if err != nil {
		return false, false
	}
	defer end()
	response, err := c.nodes[node].Do(ctx, transport.Request{Method: "GET", Target: "/health", Header: c.config.header, Timeout: probeInterval})
	var network net.Error
	timedOut := errors.As(err, &network) && network.Timeout() && ctx.Err() == nil
	return response.Status == 200, timedOut || response.Status == 503
}
