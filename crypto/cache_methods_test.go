package crypto

// The cache looks for these methods at run time. Without them, it would keep damaged keys and wipe none.
var (
	_ = []interface{ isDamaged() bool }{(*Material)(nil), (*PrivateKey)(nil), (*PublicKey)(nil), (*MACKey)(nil)}
	_ = []interface{ Wipe() }{(*Material)(nil), (*PrivateKey)(nil), (*MACKey)(nil)}
)
