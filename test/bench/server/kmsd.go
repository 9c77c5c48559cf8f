package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/kmsd/kmsd/test/kit/testport"
)

// startKMSD runs a realistic cluster. The audit log is on, and the caller is an IAM user whose
// calls are allowed by its own policy and the default key policy. With plain HTTP the cluster is
// kmsd dev. With TLS each node is a kmsd server process.
func startKMSD(ctx context.Context, p program, dir string, secure bool) (*subject, error) {
	s := &subject{name: p.name}
	if p.nodes > 1 {
		if err := checkRoom(filepath.Dir(dir)); err != nil {
			return s, err
		}
	}
	start := s.startDev
	if secure {
		start = s.startServers
	}
	clients, err := start(ctx, p.path, dir, p.nodes)
	if err != nil {
		return s, errors.Join(err, ctx.Err())
	}
	users, err := newIdentity(clients, clients[0].signer, p.client)
	if err != nil {
		return s, err
	}
	s.prepare = func(w work) (newCaller, error) {
		callers := users
		if w.otherAccount {
			var err error
			if callers, err = s.newAccount(ctx, p, clients); err != nil {
				return nil, err
			}
		}
		if w.node > 0 {
			callers = callers[w.node-1 : w.node]
		}
		return prepare(callers, w)
	}
	s.auditDirs, err = findAuditDirs(dir, p.nodes)
	return s, err
}

func (s *subject) startDev(ctx context.Context, path, dir string, nodes int) ([]*client, error) {
	environment := dir + ".env"
	if err := s.run(ctx, nil, path, "dev", "--data", dir, "--listen", "127.0.0.1:0", "--nodes", fmt.Sprint(nodes), "--env-file", environment); err != nil {
		return nil, err
	}
	var text []byte
	if err := s.await(ctx, func() (err error) { text, err = os.ReadFile(environment); return err }); err != nil {
		return nil, err
	}
	set := map[string]string{}
	for word := range strings.FieldsSeq(string(text)) {
		name, value, _ := strings.Cut(word, "=")
		set[name] = value
	}
	c := &client{signer: signer{set["AWS_ACCESS_KEY_ID"], set["AWS_SECRET_ACCESS_KEY"], set["AWS_REGION"], ""}, address: strings.TrimPrefix(set["AWS_ENDPOINT_URL"], "http://")}
	return []*client{c}, nil
}

// configuration is a node's configuration file.
const configuration = `data: %q
seal: %q
seal-on-same-disk: true
drain: 0s
cluster:
  listen: %q
api:
  listen: [%q]
metrics:
  listen: %q
`

func (s *subject) startServers(ctx context.Context, path, dir string, nodes int) ([]*client, error) {
	var (
		clients []*client
		root    struct{ AccessKeyID, SecretAccessKey, APICAFile string }
		trusted = x509.NewCertPool()
		first   string // cluster address of the first node
		token   struct{ Token string }
	)
	for i := range nodes {
		cluster, err := testport.Reserve()
		api, other := testport.Reserve()
		metrics, third := testport.Reserve()
		s.metrics = append(s.metrics, metrics)
		place := filepath.Join(dir, fmt.Sprint("n", i))
		file := filepath.Join(place, "kmsd.yaml")
		text := fmt.Sprintf(configuration, filepath.Join(place, "data"), "file:"+filepath.Join(place, "seal.key"), cluster, api, metrics)
		if err := errors.Join(err, other, third, os.MkdirAll(place, 0o700), os.WriteFile(file, []byte(text), 0o600)); err != nil {
			return nil, err
		}
		if i == 0 {
			first = cluster
			out, err := output(ctx, nil, path, "init", "--config", file, "--json")
			if err != nil {
				return nil, err
			}
			if err := json.Unmarshal(out, &root); err != nil {
				return nil, err
			}
			ca, err := os.ReadFile(root.APICAFile)
			if err != nil {
				return nil, err
			}
			trusted.AppendCertsFromPEM(ca)
			s.admin = []string{"KMSD_CONFIG=" + file, "AWS_ACCESS_KEY_ID=" + root.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + root.SecretAccessKey}
		} else if _, err := output(ctx, nil, path, "join", "--config", file, "--token", token.Token, first); err != nil {
			return nil, err
		}
		if err := s.run(ctx, nil, path, "server", "--config", file, "--log-level", "error"); err != nil {
			return nil, err
		}
		c := &client{signer: signer{root.AccessKeyID, root.SecretAccessKey, "us-east-1", ""}, address: api, tls: &tls.Config{RootCAs: trusted, ServerName: "127.0.0.1"}}
		if err := s.await(ctx, func() error { return c.ask("ListKeys", object{}, &struct{}{}) }); err != nil {
			return nil, err
		}
		clients = append(clients, c)
		if i == 0 && nodes > 1 {
			out, err := output(ctx, s.admin, path, "token", "create", "--uses", fmt.Sprint(nodes-1), "--json")
			if err != nil {
				return nil, err
			}
			if err := json.Unmarshal(out, &token); err != nil {
				return nil, err
			}
		}
	}
	return clients, s.awaitVoters(ctx, path, min(nodes-1+nodes%2, maxVoters)) // the number is always odd
}

// maxVoters is how many members of a cluster vote. Further members stay non-voters.
const maxVoters = 5

// awaitVoters waits until that many members are voters. A new member is a non-voter for a few seconds.
func (s *subject) awaitVoters(ctx context.Context, path string, nodes int) error {
	return s.await(ctx, func() error {
		out, err := output(ctx, s.admin, path, "members", "--json")
		if voters := bytes.Count(out, []byte(`"leader"`)) + bytes.Count(out, []byte(`"voter"`)); err == nil && voters < nodes {
			err = fmt.Errorf("%d of %d nodes vote", voters, nodes)
		}
		return err
	})
}
