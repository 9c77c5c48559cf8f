package pkcs11

// Deprecated: Use ErrOverloaded.
var ErrCrowded = ErrOverloaded
