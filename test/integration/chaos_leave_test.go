//go:build netns

package integration_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"
)

// killLeaving kills a node while it is leaving the cluster. Afterward it is either still a member,
// or it has left and is recreated. The cluster has recovered when all nodes are voters.
func (c *chaos) killLeaving(ctx context.Context, b injection) (bool, error) {
	h := b.victim
	h.mu.Lock()
	h.leaves = true
	h.mu.Unlock()
	await, err := h.arm(b.draw("file synced", "file in place", "file removed", "directory synced", "log truncated", "variable stored"))
	if err != nil {
		return false, err
	}
	leave, err := h.command("leave", "--yes")
	if err == nil {
		err = leave.Start()
	}
	if err != nil {
		return false, err
	}
	_, err = await(ctx, b.length)
	effective := false
	select {
	case <-leave.Exited:
	default:
		effective = true
	}
	h.process().Kill()
	leave.Kill()
	if err != nil {
		return false, err
	}
	return effective, c.recoverVotes(ctx)
}

// isOut reports whether the node has left the cluster on request.
func (h *host) isOut() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, err := os.Stat(filepath.Join(h.m.data, "REMOVED"))
	return h.leaves && err == nil
}

// joinAgain recreates the node, as an operator would after it has left.
func (h *host) joinAgain(ctx context.Context) error {
	files, err := os.ReadDir(h.m.data)
	for _, f := range files {
		err = errors.Join(err, os.RemoveAll(filepath.Join(h.m.data, f.Name())))
	}
	if err != nil {
		return err
	}
	c := h.chaos
	for {
		at := rand.IntN(len(c.hosts))
		if c.hosts[at] != h {
			if err = h.join(c.hosts[at]); err == nil {
				return nil
			}
		}
		if !wait(ctx, time.After(pollInterval)) {
			return errors.Join(ctx.Err(), err)
		}
	}
}

// join creates a token through another member, and uses it there.
func (h *host) join(through *host) error {
	token, err := through.ask("token", "create", "--json")
	if err != nil {
		return err
	}
	var made struct{ Token string }
	if err := json.Unmarshal([]byte(token), &made); err != nil {
		return err
	}
	_, err = h.ask("join", "--wait", "5s", "--token", made.Token, through.m.cluster)
	return err
}

// ask runs a command of the root user's on the host and returns what it prints.
func (h *host) ask(args ...string) (string, error) {
	p, err := h.command(args...)
	if err != nil {
		return "", err
	}
	root := h.chaos.root
	setenv("AWS_ACCESS_KEY_ID="+root.AccessKeyID, "AWS_SECRET_ACCESS_KEY="+root.SecretAccessKey)(p)
	if err := p.Start(); err != nil {
		return "", err
	}
	code, err := p.Wait(commandTimeout)
	if err != nil {
		p.Kill()
	} else if code != 0 {
		err = fmt.Errorf("kmsd %s exited with code %d: %s", args[0], code, p.Tail())
	}
	return p.Stdout.String(), err
}

// recoverVotes waits until all nodes serve and vote.
func (c *chaos) recoverVotes(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	for !c.isHealthy(nil) || c.votes() != len(c.hosts) {
		if !wait(limited, time.After(pollInterval)) {
			if ctx.Err() == nil {
				return fmt.Errorf("%v after one was killed while it left, %d nodes vote\n%s", recoveryTimeout, c.votes(), c.describe())
			}
			return ctx.Err()
		}
	}
	return nil
}

// votes counts the voters. It returns 0 if the cluster has members other than our nodes.
func (c *chaos) votes() (n int) {
	var out struct{ Members []listed }
	if !c.hosts[0].m.askSocket("/v1/members", &out) || len(out.Members) != len(c.hosts) {
		return 0
	}
	for _, m := range out.Members {
		if m.Role == "leader" || m.Role == "voter" {
			n++
		}
	}
	return n
}
