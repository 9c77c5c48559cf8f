package testcluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// BeforeAudit makes the pipeline call hook before it appends an audit record. If hook returns an
// error, the append fails with it. The hook survives restarts, and nil removes it.
func (n *Node) BeforeAudit(hook func(*audit.Record) error) { n.auditHook.Store(&hook) }

// hookedLog is an audit log that calls a node's hook.
type hookedLog struct {
	service.AuditLog
	node *Node
}

func (l hookedLog) Append(ctx context.Context, r *audit.Record) error {
	if hook := l.node.auditHook.Load(); hook != nil && *hook != nil {
		if err := (*hook)(r); err != nil {
			return err
		}
	}
	return l.AuditLog.Append(ctx, r)
}

// Events returns the records with the given event name that belong to no request, from the audit
// logs of all nodes.
func (c *Cluster) Events(name string) (out []testkit.JSON) {
	c.t.Helper()
	for _, n := range c.Nodes {
		out = append(out, c.eventsIn(n.AuditDir, name)...)
	}
	return out
}

func (c *Cluster) eventsIn(dir, name string) (out []testkit.JSON) {
	c.t.Helper()
	const eventType = "AwsServiceEvent"
	r := store.NewReader(dir, 0)
	defer r.Close()
	for {
		line, _, err := r.Next()
		if errors.Is(err, io.EOF) {
			return out
		}
		check(c.t, err)
		if !bytes.Contains(line, []byte(eventType)) {
			continue // decoding every line would be slow
		}
		var record testkit.JSON
		check(c.t, json.Unmarshal(line, &record))
		if record["eventName"] == name && record["eventType"] == eventType {
			out = append(out, record)
		}
	}
}
