package launcher

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// Dev is what "kmsd dev" reports about its cluster.
type Dev struct {
	Nodes                                []DevNode
	AccessKeyID, SecretAccessKey, Region string
}

// A DevNode has the ID and the URLs of one node.
type DevNode struct{ ID, Endpoint, Metrics string }

var startedLine = regexp.MustCompile(`msg="node started" index=(\d+) endpoint=(\S+) metrics=(\S+) node=(\S+)\s`)

// AwaitDev waits until "kmsd dev --log-level=info" has printed its environment and logged its nodes.
func (p *Process) AwaitDev(timeout time.Duration, nodes int) error {
	return Await(context.Background(), timeout, 10*time.Millisecond, func() error {
		if !strings.Contains(p.Stdout.String(), "\n") || len(startedLine.FindAllString(p.Stderr.String(), -1)) < nodes {
			return errors.New("kmsd dev is not ready")
		}
		return nil
	}, p)
}

// ReadDev describes the cluster after AwaitDev. env is the text of its environment file.
func (p *Process) ReadDev(env string) (Dev, error) {
	vars, err := parseEnv(env)
	if err != nil {
		return Dev{}, err
	}
	d := Dev{AccessKeyID: vars["AWS_ACCESS_KEY_ID"], SecretAccessKey: vars["AWS_SECRET_ACCESS_KEY"], Region: vars["AWS_REGION"]}
	for i, m := range startedLine.FindAllStringSubmatch(p.Stderr.String(), -1) {
		if m[1] != fmt.Sprint(i) {
			return d, fmt.Errorf("node %d was started as number %s", i, m[1])
		}
		d.Nodes = append(d.Nodes, DevNode{Endpoint: m[2], Metrics: m[3], ID: m[4]})
	}
	if len(d.Nodes) == 0 || d.Nodes[0].Endpoint != vars["AWS_ENDPOINT_URL"] || d.AccessKeyID == "" || d.SecretAccessKey == "" {
		return d, fmt.Errorf("got the environment %q, want credentials and the endpoint of node 0 of %+v", env, d.Nodes)
	}
	return d, nil
}

// parseEnv reads lines of the form "export NAME=value …".
func parseEnv(text string) (map[string]string, error) {
	var words []string
	for line := range strings.Lines(text) {
		assignments, isExport := strings.CutPrefix(line, "export ")
		if !isExport || !strings.HasSuffix(line, "\n") {
			return nil, fmt.Errorf("the environment is not whole lines of export: %q", text)
		}
		words = append(words, strings.Fields(assignments)...)
	}
	vars := map[string]string{}
	for _, word := range words {
		name, value, ok := strings.Cut(word, "=")
		if !ok || value == "" || strings.ContainsAny(value, `'"\$;&|<>()*?[]#~ `) {
			return nil, fmt.Errorf("a shell would not take %q", word)
		}
		vars[name] = value
	}
	return vars, nil
}
