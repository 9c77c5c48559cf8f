// Package endpoint sends signed rotation events to the HTTPS endpoints of rotation functions.
//
// Trust: the operator chooses the URLs, so any address may be dialed. An endpoint controls its
// response, which may contain a password. Only the status code is used, and no error quotes anything
// else. That is why the package does not use http.Transport, which logs unexpected bytes.
package endpoint

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"
)

const (
	// Timeout limits a call, from dialing to the end of the response.
	Timeout = 30 * time.Second
	// maxResponse limits a response with its header, in bytes.
	maxResponse = 64 << 10
	// signatureLabel begins the signed text.
	signatureLabel = "kmsd-rotation-v1"
)

// An Endpoint is where a function's events go.
type Endpoint struct {
	URL string
	// Roots are the trusted CAs in PEM, or empty for the system's.
	Roots string
	// Key signs the events.
	Key []byte
}

// A Client calls endpoints. The zero value uses TCP and the system's clock.
type Client struct {
	Dial func(ctx context.Context, address string) (net.Conn, error)
	Now  func() time.Time
}

// An Error is a failed call.
type Error struct {
	// Reason names no host, so accounts may see it.
	Reason string
	// Cause has the details of a failed connection, for the operator. It may be nil.
	Cause error
	// MayBeRunning is set if the endpoint may have received the event, and has not answered.
	MayBeRunning bool
}

func (e *Error) Error() string { return e.Reason }

// Call posts an event on a new connection, and succeeds if the status is 200 or 204. All errors are
// of type *Error.
func (c Client) Call(ctx context.Context, e Endpoint, event []byte) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	request, err := http.NewRequest(http.MethodPost, e.URL, bytes.NewReader(event))
	if err != nil {
		return &Error{Reason: "the endpoint's URL is invalid", Cause: err}
	}
	plain, err := c.dial(ctx, net.JoinHostPort(request.URL.Hostname(), cmp.Or(request.URL.Port(), "443")))
	if err != nil {
		return &Error{Reason: "the endpoint is unreachable", Cause: err}
	}
	defer plain.Close()
	defer context.AfterFunc(ctx, func() { _ = plain.Close() })()
	conn := tls.Client(plain, e.tlsConfig(request.URL.Hostname()))
	if err := conn.HandshakeContext(ctx); err != nil {
		return &Error{Reason: "the TLS handshake with the endpoint failed", Cause: err}
	}
	c.sign(request.Header, e, event)
	status, err := exchange(conn, request)
	return outcome(ctx, status, err)
}

func outcome(ctx context.Context, status int, err error) error {
	switch {
	case status != 0 && status != http.StatusOK && status != http.StatusNoContent:
		// After these two, the step continues in the background or behind a proxy.
		running := status == http.StatusAccepted || status == http.StatusGatewayTimeout
		return &Error{Reason: "the endpoint returned HTTP status " + strconv.Itoa(status), MayBeRunning: running}
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return &Error{Reason: "the endpoint did not respond in time", MayBeRunning: true}
	}
	return &Error{Reason: "the endpoint's response is incomplete, invalid or larger than 64 KiB", MayBeRunning: true}
}

func (c Client) dial(ctx context.Context, address string) (net.Conn, error) {
	if c.Dial != nil {
		return c.Dial(ctx, address)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

func (e Endpoint) tlsConfig(host string) *tls.Config {
	cfg := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: host}
	if e.Roots != "" {
		cfg.RootCAs = x509.NewCertPool()
		cfg.RootCAs.AppendCertsFromPEM([]byte(e.Roots)) // a pool that stays empty trusts nobody
	}
	return cfg
}

// sign adds the time, and an HMAC over the time, the URL and the event.
func (c Client) sign(header http.Header, e Endpoint, event []byte) {
	now := time.Now()
	if c.Now != nil {
		now = c.Now()
	}
	mac := hmac.New(sha256.New, e.Key)
	fmt.Fprintf(mac, "%s\n%d\n%s\n%s", signatureLabel, now.Unix(), e.URL, event)
	header.Set("Kmsd-Timestamp", strconv.FormatInt(now.Unix(), 10))
	header.Set("Kmsd-Signature", hex.EncodeToString(mac.Sum(nil)))
}

var errTooLarge = errors.New("the response is too large")

// exchange sends the request and discards the response. The status is 0 if none was received. The
// error may quote the response.
func exchange(conn net.Conn, request *http.Request) (status int, err error) {
	request.Close = true
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "kmsd")
	if err := request.Write(conn); err != nil {
		return 0, err
	}
	limited := &io.LimitedReader{R: conn, N: maxResponse + 1}
	reader := bufio.NewReader(limited)
	response, err := http.ReadResponse(reader, request)
	for err == nil && response.StatusCode < http.StatusOK {
		response, err = http.ReadResponse(reader, request)
	}
	if err != nil {
		return 0, err
	}
	_, err = io.Copy(io.Discard, response.Body)
	if limited.N == 0 {
		err = errTooLarge
	}
	return response.StatusCode, err
}
