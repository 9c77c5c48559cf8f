package xksclient

// Deprecated: Use RequestTimeout.
const Patience = RequestTimeout

// Deprecated: Use Overloaded.
const Crowded = Overloaded
