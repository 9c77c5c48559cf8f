package bucket

import "net/http"

// A Provider is a store whose differences from Amazon's the fake can imitate.
type Provider int

// The providers.
const (
	Amazon Provider = iota
	// Garage 2.2 returns the checksum of an object's parts without the suffix -N, and without its type.
	Garage
	// R2 is Cloudflare's store, as its documentation and its users describe it. It answers 501 to a part with a
	// SHA-1 or SHA-256, and needs parts of one size. Like earlier versions, it also refuses checksums in trailers.
	R2
	// Rclone is "rclone serve s3". Until its first multipart upload, it answers NoSuchUpload for the list of them.
	Rclone
)

// Imitate makes the store behave like a provider's.
func (s *Store) Imitate(p Provider) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.provider = p
}

// unimplemented reports whether the provider answers a request with 501.
func (s *Store) unimplemented(operation string, r *http.Request) bool {
	if s.provider != R2 {
		return false
	}
	hasSHA := r.Header.Get(sha256Header) != "" || r.Header.Get("X-Amz-Checksum-Sha1") != ""
	return (operation == "UploadPart" && hasSHA) || r.Header.Get("X-Amz-Trailer") != ""
}

// uniform reports whether all parts have one size, except that the last may be smaller.
func uniform(parts [][]byte) bool {
	size, last := len(parts[0]), len(parts)-1
	for _, part := range parts[:last] {
		if len(part) != size {
			return false
		}
	}
	return len(parts[last]) <= size
}
