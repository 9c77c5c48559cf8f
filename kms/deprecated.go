package kms

// Deprecated: Use IsExternalIdentity.
func (p *Principal) IsVouchedFor() bool { return p.IsExternalIdentity() }
