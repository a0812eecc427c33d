package queen

import (
	"context"
	"fmt"
	"slices"
)

// maxReadKeys is the broker's limit for one request.
const maxReadKeys = 1024

// A reader merges the reads of a worker's handlers.
type reader struct {
	session  *session
	gatherer *gatherer
}

// A read needs the first of its keys. The others are predictions, which may be left out.
type read struct {
	ctx  context.Context
	ids  []keyID
	done chan struct{}
	rows map[keyID]storedKey // shared by the reads of a request
	err  error
}

func (r *reader) read(ctx context.Context, ids []keyID) (map[keyID]storedKey, error) {
	call := &read{ctx: ctx, ids: ids, done: make(chan struct{})}
	r.gatherer.addRead(call)
	select {
	case <-call.done:
		return call.rows, call.err
	case <-ctx.Done():
		return nil, contextError(ctx)
	}
}

func (r *reader) send(reads []*read) {
	var ids []keyID
	for _, call := range reads {
		ids = append(ids, call.ids...)
	}
	rows, err := r.fetch(ids, reads)
	for _, call := range reads {
		call.rows, call.err = rows, err
		// One invalid key, or a response that reached its size limit, must not fail the others.
		if _, found := rows[call.ids[0]]; !found && len(ids) > 1 && call.ctx.Err() == nil {
			call.rows, call.err = r.fetch(call.ids[:1], []*read{call})
		}
		if _, found := call.rows[call.ids[0]]; !found && call.err == nil {
			call.err = fmt.Errorf("queen: the broker did not return key %q", call.ids[0])
		}
	}
	r.gatherer.finish(len(reads))
	for _, call := range reads {
		close(call.done)
	}
}

// fetch retries as long as one of the callers waits.
func (r *reader) fetch(ids []keyID, callers []*read) (map[keyID]storedKey, error) {
	keys := map[string][]string{}
	for _, id := range ids {
		keys[id.Namespace] = append(keys[id.Namespace], id.Key)
	}
	var namespaces []string
	var operations []parameters
	for namespace, names := range keys {
		slices.Sort(names)
		namespaces = append(namespaces, namespace)
		operations = append(operations, parameters{"op": "getMany", "ns": namespace, "keys": slices.Compact(names)})
	}
	ctx, cancel := context.WithCancel(r.session.halted)
	defer cancel()
	response, err := fetch(ctx, r.session, &request{
		method: "POST", path: route("kv"), body: parameters{"operations": operations},
		onRetry: func(error) {
			if !slices.ContainsFunc(callers, func(call *read) bool { return call.ctx.Err() == nil }) {
				cancel()
			}
		},
	}, func(response *struct{ Results []rowPage }) bool {
		return allComplete(response.Results, len(operations))
	})
	rows := make(map[keyID]storedKey, len(ids))
	for i, page := range response.Results {
		for _, key := range page.Missing {
			rows[keyID{namespaces[i], key}] = storedKey{}
		}
		for _, row := range page.Rows {
			rows[keyID{namespaces[i], row.Key}] = storedKey{row.Value, row.Version}
		}
	}
	return rows, err
}
