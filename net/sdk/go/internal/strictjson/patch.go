package strictjson

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
)

// Members returns the members of a JSON object, or nil for any other value.
func Members(text json.RawMessage) map[string]json.RawMessage {
	var members map[string]json.RawMessage
	if json.Unmarshal(text, &members) != nil {
		return nil
	}
	return members
}

// Complete adds the defaults that an object lacks. It leaves any other value as it is.
func Complete(text json.RawMessage, defaults map[string]json.RawMessage) (json.RawMessage, error) {
	if len(defaults) == 0 {
		return text, nil
	}
	members := Members(text)
	if members == nil {
		return text, nil
	}
	for name, value := range defaults {
		if members[Spelling(members, name)] == nil {
			members[name] = value
		}
	}
	return Marshal(members)
}

// Patch applies a change to a stored value, and keeps the top-level members that the change does
// not touch. The arguments before and after are the encodings of the Go value that stored was
// decoded into.
func Patch(stored, before, after json.RawMessage) (json.RawMessage, error) {
	if bytes.Equal(stored, before) {
		return after, nil
	}
	result, old, current := Members(stored), Members(before), Members(after)
	if result == nil || old == nil || current == nil {
		return after, nil
	}
	// A member that the type did not encode may still be one of its fields, in another case.
	aliases := map[string][]string{}
	for name := range result {
		if old[name] == nil && current[name] == nil {
			aliases[strings.ToLower(name)] = append(aliases[strings.ToLower(name)], name)
		}
	}
	for name := range old {
		if current[name] == nil {
			current[name] = nil // The loop below deletes it.
		}
	}
	for name, value := range current {
		member := name
		for _, alias := range aliases[strings.ToLower(name)] {
			if result[member] != nil {
				return nil, fmt.Errorf("the members %q and %q decode into the same field", member, alias)
			}
			member = alias
		}
		if value == nil {
			delete(result, member)
		} else if result[member] == nil || !bytes.Equal(value, old[name]) {
			result[member] = value
		}
	}
	return Marshal(result)
}
