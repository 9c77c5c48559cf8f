package main

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A signer signs requests (AWS IAM: "Signature Version 4"). Only a role session has a token.
type signer struct{ id, secret, region, token string }

func mac(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

// signingKey derives the signing key for a day and a service.
func (s signer) signingKey(day, service string) []byte {
	return mac(mac(mac(mac([]byte("AWS4"+s.secret), day), s.region), service), "aws4_request")
}

const amzDate = "20060102T150405Z"

// request returns a complete HTTP/1.1 POST with the headers that the AWS SDK for Go sends.
func (s signer) request(host, service string, more map[string]string, body []byte, at time.Time) []byte {
	date := at.UTC().Format(amzDate)
	headers := map[string]string{"content-length": strconv.Itoa(len(body)), "host": host, "x-amz-date": date}
	maps.Copy(headers, more)
	if s.token != "" {
		headers["x-amz-security-token"] = s.token
	}
	names := slices.Sorted(maps.Keys(headers))
	var canonical, text strings.Builder
	canonical.WriteString("POST\n/\n\n")
	text.WriteString("POST / HTTP/1.1\r\nUser-Agent: aws-sdk-go-v2/1.41.0 ua/2.1 os/linux lang/go#1.26 md/GOOS#linux md/GOARCH#amd64 api/kms#1.64.1 m/E,e\r\n")
	for _, n := range names {
		canonical.WriteString(n + ":" + headers[n] + "\n")
		text.WriteString(n + ": " + headers[n] + "\r\n")
	}
	signed := strings.Join(names, ";")
	content := sha256.Sum256(body)
	canonical.WriteString("\n" + signed + "\n" + hex.EncodeToString(content[:]))
	hash := sha256.Sum256([]byte(canonical.String()))
	scope := date[:8] + "/" + s.region + "/" + service + "/aws4_request"
	signature := mac(s.signingKey(date[:8], service), "AWS4-HMAC-SHA256\n"+date+"\n"+scope+"\n"+hex.EncodeToString(hash[:]))
	text.WriteString("Authorization: AWS4-HMAC-SHA256 Credential=" + s.id + "/" + scope + ", SignedHeaders=" + signed +
		", Signature=" + hex.EncodeToString(signature) + "\r\nAccept-Encoding: gzip\r\n\r\n")
	return append([]byte(text.String()), body...)
}
