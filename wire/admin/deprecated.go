package admin

// Deprecated: Use PolicyResult.
type PolicySay = PolicyResult
