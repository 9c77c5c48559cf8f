package fsm

// BulkParameters writes the n new parameters that made gives, in one step.
func (m *Machine) BulkParameters(n int, made func(int) PutParameter) {
	index := m.state.index + 1
	for i := range n {
		c := made(i)
		m.state.put(tableParameters, index, &Parameter{ParameterID: c.Version.ParameterID, Name: c.Name, Oldest: 1, Latest: 1})
		m.state.put(tableParameterVersions, index, &c.Version)
	}
	m.Skip(index)
}
