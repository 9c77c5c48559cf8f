// Package crypto contains every use of a secret key in kmsd: the material of symmetric KMS keys and
// their ciphertext blobs; asymmetric and HMAC KMS keys of every spec (PrivateKey, PublicKey,
// MACKey); and the keyring, which seals the log entries, snapshots and record secrets that a node
// writes to disk or sends to its peers. All output in kmsd's own formats is authenticated, and is
// bound to its purpose, its format version and the identity of its key. Parsers accept one encoding
// per value.
//
// The package does not use files or clocks, and knows nothing of policies or Raft.
//
// FIPS 140-3 mode is off by default. docs/design/cryptography.md lists what runs outside Go's FIPS
// module when it is on.
//
// Trust: ParseBlob, Material.Decrypt and DummyDecrypt take input from tenants. An attacker learns
// one bit, whether a ciphertext is authentic under exactly the given context, and cannot tell why
// it is not. The methods of PrivateKey, PublicKey and MACKey also take tenant input. Decrypt,
// Verify and VerifyMAC reveal the same single bit, Decapsulate reveals none, and a peer's point
// reaches a private key only if it is on the key's curve.
//
// OpenPrivateKey and OpenMACKey take input from records, which the keyring has authenticated.
// OpenEntry, OpenStream and Open take input from disks and peers. An attacker who controls those
// but lacks the root key can stop a node from working, and can replay authentic older data (callers
// check order and age), but can neither read nor alter it. An attacker who can read this process's
// memory has every key.
//
// This package is not meant for import by other programs, but its exported names stay compatible.
package crypto
