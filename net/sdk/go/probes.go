package queen

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"time"

	"queen/internal/failover"
	"queen/internal/transport"
)

// probe checks a node's health, so that no request has to wait for a node that is down.
func (c *Client) probe(node int, authorization []string) {
	healthy := c.checkHealth(context.Background(), node, authorization) == failover.Healthy
	c.router.recordHealth(node, healthy, time.Now())
}

// watchSilence runs while an attempt waits. A frozen or unplugged node closes no connection, so its
// requests would otherwise wait for their timeout, long after the cluster has elected another leader.
func (c *Client) watchSilence(ctx context.Context, node int, authorization []string) {
	for waiting := true; waiting; waiting = sleep(ctx, silenceTime) {
		began := time.Now()
		if !c.router.beginSilenceCheck(node, began) {
			continue
		}
		if c.checkHealth(ctx, node, authorization) != failover.Silent {
			continue
		}
		for offset := 1; offset < len(c.nodes); offset++ {
			if c.checkHealth(ctx, (node+offset)%len(c.nodes), authorization) == failover.Healthy {
				c.router.abandon(node, began)
				break
			}
		}
	}
}

// checkHealth sends the credentials of the request that has caused the probe.
func (c *Client) checkHealth(ctx context.Context, node int, authorization []string) failover.Health {
	ctx, end, err := c.requests.begin(ctx)
	if err != nil {
		return failover.Unhealthy
	}
	defer end()
	header := c.config.header.Clone()
	header["Authorization"] = authorization
	response, err := c.nodes[node].Do(ctx, transport.Request{Method: "GET", Target: healthPath, Header: header, Timeout: probeInterval})
	fromBroker := response.Status == 200 && json.Valid(response.Body) || errorOfResponse(response).Code != ""
	return failover.HealthOf(isTimeout(err) && ctx.Err() == nil, response.Status, fromBroker)
}

func isTimeout(err error) bool {
	var network net.Error
	return errors.As(err, &network) && network.Timeout()
}
