package service

import (
	"encoding/binary"
	"slices"

	"github.com/kmsd/kmsd/iam"
)

// A decisionMemo lets keys share a decision that did not look at the ARN, if they have no grants,
// the same policy, and the same values for every condition key that any decision has looked up.
type decisionMemo struct {
	names     []string // of these condition keys
	decisions map[string]memoized
	signature []byte // reused
}

type memoized struct {
	allowed bool
	effort  iam.Effort
}

// Beyond these limits, the memo would cost more than it saves.
const (
	maxMemoNames     = 8
	maxMemoDecisions = 4096
	maxMemoSignature = 1024
)

// lookedUp notes a condition key. A new one invalidates the earlier signatures.
func (m *decisionMemo) lookedUp(name string) {
	if len(m.names) <= maxMemoNames && !slices.Contains(m.names, name) {
		m.names, m.decisions = append(m.names, name), nil
	}
}

// sign sets the signature of a key's policy and condition values, and reports whether it is usable.
func (m *decisionMemo) sign(c *conditions) bool {
	if len(m.names) > maxMemoNames {
		return false
	}
	b := append(m.signature[:0], c.key.PolicyHash[:]...)
	for _, name := range m.names {
		values := c.values(name)
		if len(values) == 1 && &values[0] == &iam.Unknowable[0] {
			return false // it would look like an empty value
		}
		b = binary.AppendUvarint(b, uint64(len(values)))
		for _, value := range values {
			b = append(binary.AppendUvarint(b, uint64(len(value))), value...)
		}
	}
	m.signature = b
	return len(b) <= maxMemoSignature
}

func (m *decisionMemo) get(c *conditions) (d memoized, ok bool) {
	if len(m.decisions) > 0 && m.sign(c) {
		d, ok = m.decisions[string(m.signature)]
	}
	return d, ok
}

func (m *decisionMemo) put(c *conditions, d memoized) {
	if len(m.decisions) >= maxMemoDecisions || !m.sign(c) {
		return
	}
	if m.decisions == nil {
		m.decisions = map[string]memoized{}
	}
	m.decisions[string(m.signature)] = d
}
