// Package esdk implements the AWS Encryption SDK's message format 2, given the data key. It writes
// the unsigned suite with key commitment, and also reads the signed one and format 1.
//
// A message is a header, a body and, if it is signed, a footer. The header holds the encryption
// context and the wrapped copies of the data key. The body is a sequence of AES-256-GCM frames,
// which are processed on several cores.
//
// Trust: an attacker who controls a message cannot make this package allocate more than a header
// of 512 KiB and 4 MiB of frames. A Header is unauthenticated until Authenticate succeeds. Decrypt
// writes only authenticated frames, in order, but the attacker can make it fail after any of them.
// Anyone who can unwrap the data key of an unsigned message can forge another with the same header.
package esdk
