package bucket

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
)

const sha256Header = "X-Amz-Checksum-Sha256"

// checksums are computed when an object is uploaded.
type checksums struct {
	etag   string
	sha256 string // empty if the client asked for none
	parts  int    // 0 unless it was a multipart upload
}

func sha256Of(b []byte) string {
	sum := sha256.Sum256(b)
	return base64.StdEncoding.EncodeToString(sum[:])
}

// composite returns the checksums of a multipart object, which are those of its parts' checksums.
func composite(parts [][]byte, withSHA256 bool) checksums {
	var tags, sums []byte
	for _, part := range parts {
		tag, sum := md5.Sum(part), sha256.Sum256(part)
		tags = append(tags, tag[:]...)
		sums = append(sums, sum[:]...)
	}
	c := checksums{etag: fmt.Sprintf(`"%x-%d"`, md5.Sum(tags), len(parts)), parts: len(parts)}
	if withSHA256 {
		c.sha256 = sha256Of(sums)
	}
	return c
}

// checksumHeaders returns an object's ETag, and its checksum if the request asks for it.
func (s *Store) checksumHeaders(key string, r *http.Request) map[string]string {
	c, header := s.sums[key], map[string]string{}
	if c.etag != "" {
		header["ETag"] = c.etag
	}
	switch {
	case c.sha256 == "" || r.Header.Get("X-Amz-Checksum-Mode") != "ENABLED":
	case s.provider == Garage:
		header[sha256Header] = c.sha256
	case c.parts > 0:
		header[sha256Header] = fmt.Sprintf("%s-%d", c.sha256, c.parts)
		header["X-Amz-Checksum-Type"] = "COMPOSITE"
	default:
		header[sha256Header] = c.sha256
		header["X-Amz-Checksum-Type"] = "FULL_OBJECT"
	}
	return header
}
