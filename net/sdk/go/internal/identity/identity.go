// Package identity derives what a message shares with its repeats. All SDKs follow
// docs/design/identity.md.
package identity

import (
	"crypto/sha256"
	"encoding/base64"
	"regexp"
	"strings"
)

// Header carries the part of a [Lineage] that the transaction id does not tell.
const Header = "x-queen-identity"

type pattern struct {
	marker     string // is cheaper to find than the expression
	expression *regexp.Regexp
}

func (p pattern) find(id string) string {
	if strings.Contains(id, p.marker) {
		if match := p.expression.FindStringSubmatch(id); match != nil {
			return match[1]
		}
	}
	return ""
}

var (
	stepOutput    = pattern{"-b5e", regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]([0-9a-f]{3}-8[0-9a-f]{3}-b5e[0-9a-f]-[0-9a-f]{12})$`)}
	outboxRow     = pattern{"6f626f78", regexp.MustCompile(`^([0-9a-f-]{28}6f626f78)$`)}
	timerRun      = pattern{"@", regexp.MustCompile(`^([0-9a-f-]{36}@[0-9T:-]{19}\.[0-9]{6}Z)$`)}
	namedTimerRun = pattern{"@", regexp.MustCompile(`(@[0-9T:-]{19}\.[0-9]{6}Z)$`)}
	headerFields  = regexp.MustCompile(`^([\w-]{8}):([\w-]{0,26}):([\w-]{0,19}(?:(?:\.[\w-]{19}){2}){0,4}):(\d{0,9}):([\w.+-]{0,223})$`)
)

func hash(parts ...string) []byte {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return sum[:]
}

// Digest returns 19 characters that identify the parts.
func Digest(parts ...string) string {
	return base64.RawURLEncoding.EncodeToString(hash(parts...))[:19]
}

func shortDigest(text string) string { return Digest(text)[:8] }

// A Lineage says where a message comes from.
type Lineage struct {
	// Origin is shared with the message that a repeat emits at the same position.
	Origin string
	// Family is like Origin, but independent of positions.
	Family string

	queue      string
	path       []string // the output sets that led to the message: scopes, with a set's digest between each two
	occurrence string   // for a member of an output set, how many earlier members have the same content
	trail      []string // the queues and delays that its ancestors have passed
	childID    string   // the partition, if it is a child run's id, which a repeat does not share
}

// childMark starts the family field of a message whose partition is a child run's id.
func childMark(partition string) string { return "_" + shortDigest(partition) }

// Read returns the lineage of a message with this transaction id and value of [Header].
func Read(tenant, queue, partition, id, header string) Lineage {
	// An application may forward one transaction id to several places.
	locate := func(identity string) string { return Digest(queue, strings.TrimSuffix(partition, "/"+id), identity) }
	lineage := Lineage{queue: queue, path: []string{""}}
	if identity := stepOutput.find(id); identity != "" {
		lineage.Origin, lineage.trail = locate(identity), []string{returnMark}
	} else if outboxRow.find(id) != "" || timerRun.find(id) != "" {
		lineage.Origin = locate(id)
	}
	lineage.Family = lineage.Origin
	fields := headerFields.FindStringSubmatch(header)
	// The check fails for a header that an application has copied from another message.
	if fields == nil || fields[1] != shortDigest(id) {
		if lineage.Origin == "" && namedTimerRun.find(id) != "" {
			lineage.Family = locate(tenant + id)
		}
		return lineage
	}
	base := strings.TrimSuffix(partition, "/"+id)
	if strings.HasPrefix(fields[2], "_") && strings.HasPrefix(fields[2], childMark(base)) {
		lineage.childID, lineage.Family = base, Digest(queue, "", strings.TrimPrefix(fields[2], childMark(base)))
	} else if fields[2] != "" {
		lineage.Family = locate(fields[2])
	}
	lineage.path, lineage.occurrence, lineage.trail = strings.Split(fields[3], "."), fields[4], nil
	if fields[5] != "" {
		lineage.trail = strings.Split(fields[5], ".")
	}
	return lineage
}
