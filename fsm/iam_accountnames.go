package fsm

import "strings"

// NamesAccount reports whether any stored policy or grant contains an account's ID. It reads all of them.
func (s *Snapshot) NamesAccount(id string) bool {
	for p := range each[*policy](s, tablePolicies) {
		if strings.Contains(p.Text, id) {
			return true
		}
	}
	for g := range s.eachGrant() {
		if strings.Contains(g.Grantee, id) || strings.Contains(g.Retiring, id) {
			return true
		}
	}
	return false
}
