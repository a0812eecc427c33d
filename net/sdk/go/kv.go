package queen

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"time"

	"queen/internal/strictjson"
)

const maxKeyBytes = 512

type keyID struct {
	Namespace string `json:"ns"`
	Key       string `json:"key"`
}

func (id keyID) String() string { return id.Namespace + "/" + id.Key }
func (id keyID) check() error   { return strictjson.CheckStrings(id.Namespace, id.Key) }

// A storedKey is zero if the key is absent.
type storedKey struct {
	Value   json.RawMessage
	Version int64
}

type expiry struct {
	TTLSeconds int64 `json:"ttlSeconds,omitempty"`
	Forever    bool  `json:"forever,omitempty"`
}

func toExpiry(option string, ttl time.Duration) (expiry, error) {
	if ttl == Forever {
		return expiry{Forever: true}, nil
	}
	seconds, err := toUnits(option, ttl, time.Second)
	return expiry{TTLSeconds: seconds}, err
}

type kvOp struct {
	Op string `json:"op"`
	keyID
	expiry
	Value    json.RawMessage `json:"value,omitempty"`
	Delta    *int64          `json:"delta,omitempty"`
	Min      *int64          `json:"min,omitempty"`
	Max      *int64          `json:"max,omitempty"`
	Expect   *int64          `json:"expect,omitempty"`
	Required bool            `json:"required,omitempty"`
}

// A Condition makes a write depend on the key's version.
type Condition func(*kvOp) error

// IfVersion writes only if the key has this version. Version 0 means that the key is absent.
func IfVersion(version int64) Condition {
	return func(op *kvOp) error { op.Expect = &version; return nil }
}

// A Bound limits the result of an increment.
type Bound func(*kvOp) error

// AtLeast rejects an increment whose result would be below the limit.
func AtLeast(limit int64) Bound { return func(op *kvOp) error { op.Min = &limit; return nil } }

// AtMost rejects an increment whose result would be above the limit.
func AtMost(limit int64) Bound { return func(op *kvOp) error { op.Max = &limit; return nil } }

func putOp(id keyID, value any, ttl time.Duration, conditions []Condition) (kvOp, error) {
	text, err := strictjson.Marshal(value)
	if err != nil {
		return kvOp{}, fmt.Errorf("queen: the value of key %q: %w", id, err)
	}
	lifetime, err := toExpiry("the TTL", ttl)
	op := kvOp{Op: "put", keyID: id, expiry: lifetime, Value: text}
	err = cmp.Or(err, id.check(), applyOptions(&op, conditions))
	return op, err
}

func deleteOp(id keyID, conditions []Condition) (kvOp, error) {
	op := kvOp{Op: "delete", keyID: id}
	err := cmp.Or(id.check(), applyOptions(&op, conditions))
	return op, err
}

func incrOp(id keyID, delta int64, ttl time.Duration, bounds []Bound) (kvOp, error) {
	lifetime, err := toExpiry("the TTL", ttl)
	op := kvOp{Op: "incr", keyID: id, expiry: lifetime, Delta: &delta}
	err = cmp.Or(err, id.check(), applyOptions(&op, bounds))
	return op, err
}

func checkOp(id keyID, version int64) kvOp {
	return kvOp{Op: "check", keyID: id, Expect: &version}
}

func conflictError(reason string) *Error {
	return &Error{Status: 200, Code: "kv_precondition", Reason: reason, Message: "a key's condition failed: " + reason}
}

// A Row is a stored key.
type Row struct {
	Key     string
	Value   json.RawMessage
	Version int64
	// ExpiresAt is zero for a key that never expires.
	ExpiresAt time.Time
}

// Decode stores the row's value in the variable that target points to.
func (r Row) Decode(target any) error {
	if err := strictjson.Unmarshal(r.Value, target); err != nil {
		return fmt.Errorf("queen: the value of key %q: %w", r.Key, err)
	}
	return nil
}

type writeResult struct {
	opEcho
	Row
}

type rowPage struct {
	opEcho
	Rows      []Row
	Missing   []string
	NextAfter string
	Truncated bool
}

// Get decodes a key's value into target and returns its version, or returns [ErrNotFound].
func (c *Client) Get(ctx context.Context, namespace, key string, target any) (version int64, err error) {
	return get(ctx, c, keyID{namespace, key}, target)
}

func get(ctx context.Context, via sender, id keyID, target any) (version int64, err error) {
	rows, err := getMany(ctx, via, id.Namespace, id.Key)
	if err != nil {
		return 0, err
	}
	if len(rows) == 0 {
		return 0, fmt.Errorf("%w: key %q", ErrNotFound, id)
	}
	return rows[0].Version, rows[0].Decode(target)
}

// GetMany reads keys at one point in time, and returns those that exist.
func (c *Client) GetMany(ctx context.Context, namespace string, keys ...string) ([]Row, error) {
	return getMany(ctx, c, namespace, keys...)
}

func getMany(ctx context.Context, via sender, namespace string, keys ...string) ([]Row, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	pages, err := operate[rowPage](ctx, via, "kv", "", parameters{"op": "getMany", "ns": namespace, "keys": keys})
	if err != nil {
		return nil, err
	}
	if pages[0].Truncated {
		return nil, errors.New("queen: the values exceed the size limit of a response; read fewer keys")
	}
	return pages[0].Rows, nil
}

// Scan iterates in order over the keys with a prefix, which must not be empty. It reads page by
// page, and ends after the first error.
func (c *Client) Scan(ctx context.Context, namespace, prefix string) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		read := parameters{"op": "getPrefix", "ns": namespace, "prefix": prefix}
		for {
			pages, err := operate[rowPage](ctx, c, "kv", "", read)
			if err != nil {
				yield(Row{}, err)
				return
			}
			for _, row := range pages[0].Rows {
				if !yield(row, nil) {
					return
				}
			}
			if !pages[0].Truncated || pages[0].NextAfter == "" {
				return
			}
			read["after"] = pages[0].NextAfter
		}
	}
}

// Put stores a value for the TTL, which may be [Forever], and returns its version. A condition
// that does not hold returns [ErrConflict].
func (c *Client) Put(ctx context.Context, namespace, key string, value any, ttl time.Duration, conditions ...Condition) (version int64, err error) {
	op, err := putOp(keyID{namespace, key}, value, ttl, conditions)
	if err != nil {
		return 0, err
	}
	row, err := c.writeKey(ctx, op)
	return row.Version, err
}

// Delete removes a key if it exists. A condition that does not hold returns [ErrConflict].
func (c *Client) Delete(ctx context.Context, namespace, key string, conditions ...Condition) error {
	op, err := deleteOp(keyID{namespace, key}, conditions)
	if err == nil {
		_, err = c.writeKey(ctx, op)
	}
	return err
}

// Incr adds delta to an integer and returns the sum. An absent key counts as 0, and gets the TTL.
// A sum outside the bounds returns [ErrConflict].
func (c *Client) Incr(ctx context.Context, namespace, key string, delta int64, ttl time.Duration, bounds ...Bound) (sum int64, err error) {
	op, err := incrOp(keyID{namespace, key}, delta, ttl, bounds)
	if err != nil {
		return 0, err
	}
	row, err := c.writeKey(ctx, op)
	if err != nil {
		return 0, err
	}
	if err := row.Decode(&sum); err != nil {
		return 0, fmt.Errorf("%w; the increment was applied", err)
	}
	return sum, nil
}

func (c *Client) writeKey(ctx context.Context, op kvOp) (Row, error) {
	op.Required = op.Op == "incr" || op.Expect != nil // Only a transaction requires its conditions by default.
	rows, err := operate[writeResult](ctx, c, "kv", newID(), op)
	if err != nil {
		return Row{}, err
	}
	return rows[0].Row, nil
}
