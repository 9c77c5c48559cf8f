package bucket

import "net/http"

// Encrypt sets the SSE-KMS key that the store reports for new objects, or none for "". It encrypts nothing.
// With quietUploads, only the responses to reads name the key.
func (s *Store) Encrypt(keyID string, quietUploads bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keyID = keyID
	s.quietUploads = quietUploads
}

// nameKey adds an object's SSE-KMS key to a response.
func (s *Store) nameKey(h http.Header, operation, key string) {
	if operation == "PutObject" || operation == "CompleteMultipartUpload" {
		s.keyIDs[key] = s.keyID
		if s.quietUploads {
			return
		}
	}
	if id := s.keyIDs[key]; id != "" {
		h.Set("X-Amz-Server-Side-Encryption", "aws:kms")
		h.Set("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id", id)
	}
}
