//go:build slow

package mongocrypt

import (
	"bytes"
	"crypto/tls"
	"errors"
	"runtime"
	"testing"
	"unsafe"

	"github.com/ebitengine/purego"
)

// The states of mongocrypt_ctx_t that explicit encryption passes through.
const (
	stateNeedKeys = 3
	stateNeedKMS  = 4
	stateReady    = 5
)

// Client does a MongoDB driver's part: libmongocrypt builds and parses the KMS messages, and the
// driver carries them over TLS and fetches the data keys. The library's objects are never freed.
type Client struct {
	t       *testing.T
	address string
	tls     *tls.Config
	library uintptr
	handle  uintptr
	pinned  runtime.Pinner
}

// New returns a client with an empty key cache. It connects only to address, which the library must choose.
func New(t *testing.T, providers []byte, address string, config *tls.Config) *Client {
	library, err := purego.Dlopen("libmongocrypt.so.0", purego.RTLD_NOW)
	check(t, err)
	m := &Client{t: t, address: address, tls: config, library: library}
	t.Cleanup(m.pinned.Unpin)
	m.handle = m.call("new")
	m.must("setopt_kms_providers", m.handle, m.binary(providers))
	m.must("init", m.handle)
	return m
}

// CreateDataKey returns the document that a driver stores in the key vault collection.
func (m *Client) CreateDataKey(masterKey []byte) ([]byte, error) {
	ctx := m.call("ctx_new", m.handle)
	m.must("ctx_setopt_key_encryption_key", ctx, m.binary(masterKey))
	m.must("ctx_datakey_init", ctx)
	return m.finish(ctx, nil)
}

// Encrypt encrypts a document with the one field "v".
func (m *Client) Encrypt(dataKey, field []byte) ([]byte, error) {
	const algorithm = "AEAD_AES_256_CBC_HMAC_SHA_512-Random"
	_, id, _ := bytes.Cut(dataKey, []byte("_id\x00\x10\x00\x00\x00\x04")) // a UUID of 16 bytes
	ctx := m.call("ctx_new", m.handle)
	m.must("ctx_setopt_key_id", ctx, m.binary(id[:16]))
	m.must("ctx_setopt_algorithm", ctx, m.pin([]byte(algorithm)), uintptr(len(algorithm)))
	m.must("ctx_explicit_encrypt_init", ctx, m.binary(field))
	return m.finish(ctx, dataKey)
}

// Decrypt reverses Encrypt.
func (m *Client) Decrypt(dataKey, field []byte) ([]byte, error) {
	ctx := m.call("ctx_new", m.handle)
	m.must("ctx_explicit_decrypt_init", ctx, m.binary(field))
	return m.finish(ctx, dataKey)
}

// finish runs an operation's state machine.
func (m *Client) finish(ctx uintptr, dataKey []byte) ([]byte, error) {
	for {
		switch int32(m.call("ctx_state", ctx)) {
		case stateNeedKeys:
			m.must("ctx_mongo_feed", ctx, m.binary(dataKey))
			m.must("ctx_mongo_done", ctx)
		case stateNeedKMS:
			if err := m.exchange(m.call("ctx_next_kms_ctx", ctx)); err != nil {
				return nil, err
			}
			m.must("ctx_kms_done", ctx)
		case stateReady:
			return m.output("ctx_finalize", ctx), nil
		default:
			return nil, m.failure("ctx_status", ctx)
		}
	}
}

// exchange sends one request to the endpoint that the library names, which must be the cluster.
func (m *Client) exchange(request uintptr) error {
	var endpoint func(uintptr, **byte) bool
	purego.RegisterLibFunc(&endpoint, m.library, "mongocrypt_kms_ctx_endpoint")
	var name *byte
	if !endpoint(request, &name) || unsafe.String(name, len(m.address)) != m.address {
		m.t.Fatal("the library did not choose the cluster's endpoint")
	}
	conn, err := tls.Dial("tcp", m.address, m.tls)
	check(m.t, err)
	defer conn.Close()
	_, err = conn.Write(m.output("kms_ctx_message", request))
	check(m.t, err)
	for {
		buffer := make([]byte, uint32(m.call("kms_ctx_bytes_needed", request)))
		if len(buffer) == 0 {
			return nil
		}
		n, err := conn.Read(buffer)
		if n == 0 {
			return err
		}
		if !m.succeeds("kms_ctx_feed", request, m.binary(buffer[:n])) {
			return m.failure("kms_ctx_status", request)
		}
	}
}

func (m *Client) call(name string, args ...uintptr) uintptr {
	function, err := purego.Dlsym(m.library, "mongocrypt_"+name)
	check(m.t, err)
	result, _, _ := purego.SyscallN(function, args...)
	return result
}

func (m *Client) succeeds(name string, args ...uintptr) bool {
	return byte(m.call(name, args...)) != 0
}

func (m *Client) must(name string, args ...uintptr) {
	m.t.Helper()
	if !m.succeeds(name, args...) {
		m.t.Fatalf("mongocrypt_%s failed", name)
	}
}

func (m *Client) pin(data []byte) uintptr {
	m.pinned.Pin(&data[0])
	return uintptr(unsafe.Pointer(&data[0]))
}

func (m *Client) binary(data []byte) uintptr {
	return m.call("binary_new_from_data", m.pin(data), uintptr(len(data)))
}

// output calls a function that returns a mongocrypt_binary_t in its second argument.
func (m *Client) output(name string, object uintptr) []byte {
	out := m.call("binary_new")
	m.must(name, object, out)
	var data func(uintptr) *byte
	purego.RegisterLibFunc(&data, m.library, "mongocrypt_binary_data")
	return bytes.Clone(unsafe.Slice(data(out), uint32(m.call("binary_len", out))))
}

func (m *Client) failure(name string, object uintptr) error {
	status := m.call("status_new")
	m.call(name, object, status)
	var message func(status, length uintptr) string
	purego.RegisterLibFunc(&message, m.library, "mongocrypt_status_message")
	return errors.New(message(status, 0))
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
