// Package luks unlocks LUKS2 volumes with a KMS key. It changes headers only through the cryptsetup
// program, and passes keys to it only through pipes.
//
// An enrollment is a key slot and a token. The slot's passphrase is a KMS data key in hexadecimal,
// and the token holds the data key's ciphertext. The encryption context names the volume's UUID.
//
// Enrolling takes several header updates, each of which is atomic. Their order makes every
// intermediate state safe:
//
//  1. Write the token, not yet assigned to a slot.
//  2. Add the slot. The token records the slot's random PBKDF2 iteration count, so a later run can
//     recognize the slot without KMS, and never mistakes a recovery passphrase for it.
//  3. Unlock the slot from what the header now holds.
//  4. Assign the token to the slot, which completes the enrollment.
//  5. Remove earlier enrollments: first the slot, then the token.
//
// Trust: anyone who can write to a disk controls its header, including the UUID and the tokens. A token
// names a key and a ciphertext of bounded size, but neither the endpoint nor the encryption context.
// A decrypted key is released only if it opens the volume, and not if the header names a null cipher.
// A forged token cannot choose the KMS key of a new slot, or cause the removal of a slot with ordinary
// key derivation settings.
package luks
