// Package kube is a small client of the Kubernetes API for a process in a pod. It reads and writes
// the few objects that kmsd needs, in the pod's own namespace, and verifies service account tokens.
//
// Trust: the API server is trusted, and so is anyone who can write to the namespace. Tokens come
// from unauthenticated peers, who can cause at most one request to the API server every few seconds.
package kube

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/kmsd/kmsd/internal/sys/bounded"
)

const (
	// AccountDir is where Kubernetes mounts a pod's token, its namespace and the API server's CA.
	AccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

	requestTimeout = 5 * time.Second
	maxResponse    = 4 << 20 // bytes; etcd limits an object to 1.5 MiB
)

var (
	// ErrNotFound is returned for an object that does not exist.
	ErrNotFound = errors.New("not found")
	// ErrConflict is returned if an object already exists, or has changed since it was read.
	ErrConflict = errors.New("conflict")
	// ErrForbidden is returned if the service account lacks the permission.
	ErrForbidden = errors.New("forbidden")
)

// A Client calls the API server with the pod's service account. It is safe for concurrent use.
type Client struct {
	url, namespace, tokenFile string
	http                      *http.Client
}

// NewClient returns the client of the pod in which this process runs. dir is normally AccountDir.
func NewClient(getenv func(string) string, dir string) (*Client, error) {
	host, port := getenv("KUBERNETES_SERVICE_HOST"), getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, errors.New("this command runs only in a pod: KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set")
	}
	namespace, err := bounded.ReadFile(filepath.Join(dir, "namespace"), bounded.DefaultLimit)
	if err != nil {
		return nil, fmt.Errorf("reading the pod's namespace: %w", err)
	}
	ca, err := bounded.ReadFile(filepath.Join(dir, "ca.crt"), bounded.DefaultLimit)
	if err != nil {
		return nil, fmt.Errorf("reading the API server's CA: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(ca) {
		return nil, errors.New("reading the API server's CA: ca.crt contains no certificate")
	}
	return &Client{
		url:       "https://" + net.JoinHostPort(host, port),
		namespace: strings.TrimSpace(string(namespace)),
		tokenFile: filepath.Join(dir, "token"),
		http: &http.Client{
			Timeout:       requestTimeout,
			Transport:     &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}, nil
}

// do sends in, unless it is nil, and decodes the response into out, unless that is nil.
func (c *Client) do(ctx context.Context, method, path string, in, out any) error {
	request, err := c.newRequest(ctx, method, path, in)
	if err != nil {
		return err
	}
	response, err := c.http.Do(request)
	if err != nil {
		return fmt.Errorf("calling the Kubernetes API: %w", err)
	}
	defer response.Body.Close()
	body := json.NewDecoder(io.LimitReader(response.Body, maxResponse))
	if response.StatusCode/100 != 2 {
		err = statusError(response.StatusCode, body)
	} else if out != nil {
		err = body.Decode(out)
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	return nil
}

func (c *Client) newRequest(ctx context.Context, method, path string, in any) (*http.Request, error) {
	token, err := bounded.ReadFile(c.tokenFile, bounded.DefaultLimit) // the kubelet replaces it before it expires
	if err != nil {
		return nil, fmt.Errorf("reading the pod's token: %w", err)
	}
	var body []byte
	if in != nil {
		if body, err = json.Marshal(in); err != nil {
			return nil, err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, c.url+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	request.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	return request, nil
}

func statusError(code int, body *json.Decoder) error {
	switch code {
	case http.StatusNotFound:
		return ErrNotFound
	case http.StatusConflict:
		return ErrConflict
	}
	var status struct{ Message string }
	_ = body.Decode(&status) // the code is enough without a message
	if code == http.StatusForbidden {
		return fmt.Errorf("%w: %.300q", ErrForbidden, status.Message)
	}
	return fmt.Errorf("status %d: %.300q", code, status.Message)
}
