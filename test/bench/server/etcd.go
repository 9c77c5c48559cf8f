package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/test/kit/testport"
)

// startEtcd runs three etcd members with default settings, so each write is on a majority of the
// disks before it is acknowledged.
func startEtcd(ctx context.Context, path, dir string) (*subject, error) {
	s := &subject{name: "etcd"}
	var clients, peers, members []string
	for i := range 3 {
		client, err := testport.Reserve()
		peer, other := testport.Reserve()
		if err := errors.Join(err, other); err != nil {
			return nil, err
		}
		clients, peers = append(clients, "http://"+client), append(peers, "http://"+peer)
		members = append(members, fmt.Sprintf("m%d=http://%s", i, peer))
	}
	for i := range clients {
		if err := s.run(ctx, nil, path, "--name", fmt.Sprint("m", i), "--data-dir", filepath.Join(dir, fmt.Sprint("etcd", i)), "--log-level", "error",
			"--listen-client-urls", clients[i], "--advertise-client-urls", clients[i], "--listen-peer-urls", peers[i], "--initial-advertise-peer-urls", peers[i],
			"--initial-cluster", strings.Join(members, ",")); err != nil {
			return s, err
		}
	}
	s.prepare = func(work) (newCaller, error) {
		return func(number int) (caller, error) { return newPutter(clients[number%len(clients)]), nil }, nil
	}
	return s, s.await(ctx, newPutter(clients[0]).call)
}

// A putter writes etcd keys over gRPC, which is an HTTP/2 POST (gRPC: "gRPC over HTTP2").
type putter struct {
	url    string
	client *http.Client
}

func newPutter(url string) *putter {
	h2c := new(http.Protocols)
	h2c.SetUnencryptedHTTP2(true)
	return &putter{url + "/etcdserverpb.KV/Put", &http.Client{Transport: &http.Transport{Protocols: h2c}, Timeout: answerTime}}
}

// keysPut numbers the keys, so that each put creates a new one.
var keysPut atomic.Int64

// valueSize is roughly the size of a new kmsd key in the Raft log, in bytes.
const valueSize = 2048

func (p *putter) call() error {
	key := fmt.Sprintf("bench/%d/%d", time.Now().UnixNano(), keysPut.Add(1))
	message := []byte{0, 0, 0, 0, 0} // compression flag (off) and length
	message = append(append(message, 1<<3|2, byte(len(key))), key...)
	message = binary.AppendUvarint(append(message, 2<<3|2), valueSize)
	message = append(message, make([]byte, valueSize)...)
	binary.BigEndian.PutUint32(message[1:], uint32(len(message)-5))
	request, err := http.NewRequest(http.MethodPost, p.url, strings.NewReader(string(message)))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/grpc")
	request.Header.Set("TE", "trailers")
	answer, err := p.client.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if _, err := io.Copy(io.Discard, answer.Body); err != nil {
		return err
	}
	if status := answer.Trailer.Get("Grpc-Status") + answer.Header.Get("Grpc-Status"); status != "0" {
		return fmt.Errorf("etcd answered status %q: %s", status, answer.Trailer.Get("Grpc-Message"))
	}
	return nil
}

func (p *putter) close() { p.client.CloseIdleConnections() }
