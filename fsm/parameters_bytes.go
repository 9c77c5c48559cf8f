package fsm

// The bytes that the quota counts for each label, tag or policy besides its text, and for a resource
// policy, whose text is in another table.
const (
	parameterEntryBytes = 32
	parameterShareBytes = 1024
)

// storedBytes counts the name three times, because two indexes also hold it.
func (p *Parameter) storedBytes() (account string, n int) {
	n = 3*len(p.Name) + parameterPolicyBytes(p.Policies)
	for _, l := range p.Labels {
		n += parameterEntryBytes + len(l.Name)
	}
	for _, t := range p.Tags {
		n += parameterEntryBytes + len(t.Key) + len(t.Value)
	}
	if p.Share.ID != "" {
		n += parameterShareBytes
	}
	return p.Account, n
}

func (v *ParameterVersion) storedBytes() (account string, n int) {
	n = len(v.Path) + len(v.Value) + len(v.KeyID) + len(v.KeyARN) + len(v.Description) + len(v.AllowedPattern)
	return v.Account, n + len(v.CreatedBy) + parameterPolicyBytes(v.Policies)
}

func parameterPolicyBytes(policies []ParameterPolicy) (n int) {
	for _, p := range policies {
		n += parameterEntryBytes + len(p.Text)
	}
	return n
}
