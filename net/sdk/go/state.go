package queen

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"queen/internal/strictjson"
)

// State describes a value for each partition: the key in Namespace that has the partition's name.
//
// Only what the handler changes is written, so that other languages and versions can share a row.
// Members that S does not declare are kept at any depth, and missing ones stay missing. To replace an
// object together with such members, declare it as [json.RawMessage] or as a map.
type State[S any] struct {
	Namespace string
	// Initial is the value of a partition without a row. Each step gets a copy, made through JSON.
	// A top-level field that a row lacks also gets its value from here, unless its tag omits zeros.
	Initial S
	// Set either TTL, which restarts with each write, or Forever.
	TTL     time.Duration
	Forever bool
	// Migrate, if set, converts each stored row before it is decoded. It also sees current rows.
	Migrate func(stored json.RawMessage) (json.RawMessage, error)
}

// A stateBinding is a State that has been checked.
type stateBinding[S any] struct {
	initial  json.RawMessage
	defaults map[string]json.RawMessage // of the members that a row may lack
	expiry   expiry
	migrate  func(json.RawMessage) (json.RawMessage, error)
}

var namespacePattern = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,63}$`)

func (s State[S]) bind() (*stateBinding[S], error) {
	if !namespacePattern.MatchString(s.Namespace) {
		return nil, fmt.Errorf("queen: State.Namespace is %q, but must match %s", s.Namespace, namespacePattern)
	}
	if s.Forever == (s.TTL != 0) {
		return nil, errors.New("queen: State needs exactly one of TTL and Forever")
	}
	if s.Forever {
		s.TTL = Forever
	}
	initial, err := strictjson.Marshal(&s.Initial)
	if err != nil {
		return nil, fmt.Errorf("queen: State.Initial: %w", err)
	}
	// The absence of a member that is omitted when it is zero means zero.
	zero, _ := strictjson.Marshal(new(S))
	defaults, zeros := strictjson.Members(initial), strictjson.Members(zero)
	maps.DeleteFunc(defaults, func(name string, value json.RawMessage) bool {
		return zeros[name] == nil || bytes.Equal(zeros[name], value)
	})
	lifetime, err := toExpiry("State.TTL", s.TTL)
	return &stateBinding[S]{initial, defaults, lifetime, s.Migrate}, err
}

// use calls code with the partition's state, and stages what it changed.
func (b *stateBinding[S]) use(ctx context.Context, step *Step, code func(*S) error) error {
	if err := checkKey("the partition's name, as the key of its state,", step.stateID.Key, maxKeyBytes); err != nil {
		return uncommittable{err}
	}
	stored, err := step.read(ctx, step.stateID)
	if err != nil {
		return err
	}
	invalid := func(err error) error { return fmt.Errorf("queen: the state %q: %w", step.stateID, err) }
	row := stored
	if stored == nil {
		stored, row = b.initial, b.initial
	} else if b.migrate != nil {
		if row, err = b.migrate(bytes.Clone(stored)); err != nil {
			return invalid(err)
		}
	}
	var state S
	completed, err := strictjson.Complete(row, b.defaults)
	if err := cmp.Or(err, strictjson.Unmarshal(completed, &state)); err != nil {
		return invalid(err)
	}
	before, err := strictjson.Marshal(&state)
	if err != nil {
		return invalid(err)
	}
	step.state = &state
	step.explain = func(failure error) error { return b.explain(completed, failure) }
	if err := code(&state); err != nil {
		return err
	}
	after, err := strictjson.Marshal(&state)
	if err == nil && !bytes.Equal(before, after) {
		row, err = b.patch(row, before, after)
	}
	if err != nil {
		return invalid(err)
	}
	if bytes.Equal(row, stored) {
		return nil
	}
	return step.stageState(kvOp{Op: "put", keyID: step.stateID, expiry: b.expiry, Value: row})
}

// patch returns the row with the handler's change. A type with its own UnmarshalJSON, such as one that
// reads an older format, may not understand a partial change, and then gets all of its members.
func (b *stateBinding[S]) patch(row, before, after json.RawMessage) (json.RawMessage, error) {
	patched, err := strictjson.Patch(row, before, after)
	if err != nil || bytes.Equal(patched, after) {
		return patched, err
	}
	if read, err := b.reencode(patched); err == nil {
		if bytes.Equal(read, after) {
			return patched, nil
		}
		if wanted, err := b.reencode(after); err == nil && strictjson.Equal(read, wanted) {
			return patched, nil
		}
	}
	return strictjson.Overwrite(row, before, after)
}

// reencode returns what the next step would see of a row.
func (b *stateBinding[S]) reencode(row json.RawMessage) (json.RawMessage, error) {
	var state S
	completed, err := strictjson.Complete(row, b.defaults)
	if err := cmp.Or(err, strictjson.Unmarshal(completed, &state)); err != nil {
		return nil, err
	}
	return strictjson.Marshal(&state)
}

// explain adds a hint to a failure on a row that an earlier version of the program wrote.
func (b *stateBinding[S]) explain(row json.RawMessage, failure error) error {
	var missing []string
	members := strictjson.Members(row)
	for name := range strictjson.Members(b.initial) {
		if members[strictjson.Spelling(members, name)] == nil {
			missing = append(missing, name)
		}
	}
	if missing == nil || b.migrate != nil || outcomeOf(failure).status != ackFailed {
		return failure
	}
	slices.Sort(missing)
	return fmt.Errorf("%w (the stored state lacks %q of its initial value; migrate it with State.Migrate)", failure, missing)
}
