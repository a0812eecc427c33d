package strictjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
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

// Patch applies a change to a stored value, and keeps everything that the change does not touch,
// including the absence of a member. The arguments before and after are the encodings of the Go
// value that stored was decoded into.
func Patch(stored, before, after json.RawMessage) (json.RawMessage, error) {
	switch {
	case bytes.Equal(before, after):
		return stored, nil
	case bytes.Equal(stored, before):
		return after, nil
	case bytes.HasPrefix(after, []byte("[")):
		return patchElements(stored, before, after)
	}
	return patchMembers(stored, before, after, Patch)
}

// Overwrite is like [Patch], but writes each top-level member of after whole.
func Overwrite(stored, before, after json.RawMessage) (json.RawMessage, error) {
	return patchMembers(stored, before, after, func(_, _, value json.RawMessage) (json.RawMessage, error) { return value, nil })
}

// In a merger, nil stands for an absent member.
type merger func(stored, before, after json.RawMessage) (json.RawMessage, error)

func patchMembers(stored, before, after json.RawMessage, merge merger) (json.RawMessage, error) {
	result, old, current := Members(stored), Members(before), Members(after)
	if result == nil || old == nil || current == nil {
		return after, nil
	}
	// A member that the type did not encode may still be one of its fields, in another case.
	aliases := map[string][]string{}
	for name := range result {
		if strings.Contains(name, "\ufffd") && hasLoneSurrogate(stored) {
			return nil, errors.New("a member's name has an unpaired surrogate, which UTF-8 cannot represent")
		}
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
		// As in Unmarshal, the member with exactly the field's name comes first.
		member, others := name, aliases[strings.ToLower(name)]
		if result[name] == nil && len(others) > 0 {
			member, others = others[0], others[1:]
		}
		merged, err := merge(result[member], old[name], value)
		if err != nil {
			return nil, err
		}
		if len(others) > 0 && (merged == nil || member != name && !Equal(merged, result[member])) {
			return nil, fmt.Errorf("the members %q and %q would decode into the same field; give it a json tag with one of these names, without omitempty", member, others[0])
		}
		if result[member] = merged; merged == nil {
			delete(result, member)
		}
	}
	return Marshal(result)
}

// patchElements keeps the stored text of each unchanged element, wherever it has moved. A changed
// element is patched if none was moved or removed. Otherwise it looks like a new one, which is an
// error if that may drop members.
func patchElements(stored, before, after json.RawMessage) (_ json.RawMessage, err error) {
	var originals, old, current []json.RawMessage
	if json.Unmarshal(stored, &originals) != nil || json.Unmarshal(before, &old) != nil || json.Unmarshal(after, &current) != nil {
		return after, nil
	}
	if len(originals) != len(old) {
		return after, nil // The type does not decode element by element.
	}
	stays := func(i int) bool { return i < min(len(old), len(current)) && bytes.Equal(old[i], current[i]) }
	candidates, displaced := map[string][]json.RawMessage{}, map[string]bool{}
	for i, element := range old {
		candidates[string(element)] = append(candidates[string(element)], originals[i])
		displaced[string(element)] = displaced[string(element)] || !stays(i)
	}
	inPlace := len(current) >= len(old)
	for i, element := range current {
		inPlace = inPlace && (stays(i) || !displaced[string(element)])
	}
	if inPlace {
		if name, found := undeclaredInSeveralChanges(originals, old, current); found {
			return nil, ambiguousElement(name)
		}
		for i := range old {
			if current[i], err = Patch(originals[i], old[i], current[i]); err != nil {
				return nil, err
			}
		}
		return Marshal(current)
	}
	used, hasNew := map[string]int{}, false
	for i, element := range current {
		if text := string(element); used[text] < len(candidates[text]) {
			current[i] = candidates[text][used[text]]
			used[text]++
		} else {
			hasNew = true
		}
	}
	for text, alike := range candidates {
		for _, removed := range alike[used[text]:] {
			if !hasNew {
				break
			}
			if name, found := undeclaredMember(removed, []byte(text)); found {
				return nil, ambiguousElement(name)
			}
		}
	}
	for text, count := range used {
		alike := candidates[text]
		if count < len(alike) && slices.ContainsFunc(alike, func(other json.RawMessage) bool { return text[0] == '{' && !Equal(other, alike[0]) }) {
			return nil, errors.New("cannot tell which element of a list was removed, because some differ only in what the Go type does not hold; declare their members")
		}
	}
	return Marshal(current)
}

// undeclaredInSeveralChanges finds a member that patching by position could give to another element:
// if several elements have changed, they may also have moved.
func undeclaredInSeveralChanges(originals, old, current []json.RawMessage) (name string, found bool) {
	changes := len(current) - len(old)
	for i := range old {
		if bytes.Equal(old[i], current[i]) {
			continue
		}
		if changes++; !found {
			name, found = undeclaredMember(originals[i], old[i])
		}
	}
	return name, found && changes > 1
}

func ambiguousElement(member string) error {
	return fmt.Errorf("cannot tell whether a list element with the member %q was changed, moved or removed; "+
		"declare that member without omitempty, or delete it with State.Migrate", member)
}

func undeclaredMember(stored, encoded json.RawMessage) (name string, found bool) {
	var whole, declared any
	if decode(stored, &whole) != nil || decode(encoded, &declared) != nil {
		return "", false
	}
	return findUndeclared(whole, declared)
}

// findUndeclared returns a member of whole, at any depth, that declared lacks.
func findUndeclared(whole, declared any) (name string, found bool) {
	switch declared := declared.(type) {
	case []any:
		elements, _ := whole.([]any)
		for i := 0; i < min(len(elements), len(declared)) && !found; i++ {
			name, found = findUndeclared(elements[i], declared[i])
		}
	case map[string]any:
		members, _ := whole.(map[string]any)
		for _, member := range slices.Sorted(maps.Keys(members)) {
			field := Spelling(declared, member)
			kept, isDeclared := declared[field]
			if _, hasExact := members[field]; !isDeclared || hasExact && field != member {
				return member, true
			}
			if name, found = findUndeclared(members[member], kept); found {
				break
			}
		}
	}
	return name, found
}

// Equal compares two JSON texts regardless of white space and the order of members.
func Equal(first, second json.RawMessage) bool {
	var a, b any
	return decode(first, &a) == nil && decode(second, &b) == nil && reflect.DeepEqual(a, b)
}
