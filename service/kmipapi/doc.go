// Package kmipapi serves the operations of KMIP 1.0 to 1.4 (OASIS: "Key Management Interoperability
// Protocol Specification Version 1.4", whose sections the comments cite), and the admin API's operations
// on KMIP objects. Each item of a request is one call of the request pipeline. An object's value is
// encrypted under a data key, which KMS generates and decrypts with the caller's permissions.
//
// Trust: the listener vouches for the peer's public key, and nothing else. Whoever has a client's
// private key can do what its role allows to the objects of its group. No field of a request can name
// another account, Region, group or KMS key.
package kmipapi
