package saml

// Deprecated: Use ListsRole.
func (a *Assertion) Gives(role, provider string) bool { return a.ListsRole(role, provider) }
