package cluster

// Deprecated: Use ErrNoSpace.
var ErrNoRoom = ErrNoSpace

// Deprecated: Use UnpurgedSecrets.
type Remnant = UnpurgedSecrets

// Deprecated: Use SetUnhealthy.
func (n *Node) Ail(why error) { n.SetUnhealthy(why) }

// Deprecated: Use InitResult.
type Founded = InitResult

// Deprecated: Use ErrMemberReachable.
var ErrMajorityLives = ErrMemberReachable
