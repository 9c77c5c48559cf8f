//go:build netns && failover

package integration_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// faultLength is how long clients are observed while a node is ill.
const faultLength = 20 * time.Second

// An illGoal is what docs/reference/nodes.md promises for a route.
type illGoal struct {
	pause      time.Duration // of reads; 0 sets no limit
	failsUntil time.Duration // calls that begin earlier in the fault may fail
	slowUntil  time.Duration // reads that begin later must take less than slowRead; 0 sets no limit
}

func goalOf(fault illFault, route, client string) illGoal {
	switch {
	case fault.everywhere:
		return illGoal{pause: auditPause + 3*time.Second}
	case fault.twoNodes: // a call can meet both nodes before it reaches the third
		goal := goalOf(auditStall, route, client)
		goal.pause = 7 * time.Second
		goal.slowUntil = 7 * time.Second
		return goal
	case client == ownClient, fault.hangs:
		return illGoal{}
	case route == steering && client == busyGoSDK:
		return illGoal{pause: 5 * time.Second}
	case route == steering:
		return illGoal{pause: 5 * time.Second, failsUntil: 7 * time.Second}
	}
	return illGoal{pause: 3 * time.Second}
}

var (
	illRoutes  = []string{"haproxy.cfg", "requests.cfg", steering}
	illClients = []string{goSDK, busyGoSDK, boto3, ownClient}
)

// TestIllNode makes one of three nodes ill, slows two audit disks down or pauses all, while clients
// call through load balancers. It prints each route's failed calls and longest pause of reads as a Markdown table.
func TestIllNode(t *testing.T) {
	table := fmt.Sprintf("| %s | %s |\n|---|---|---|---|\n", strings.Join(illClients, " / "), strings.Join(illRoutes, " | "))
	measure := func(name string, fault illFault, leads bool) {
		t.Run(name, func(t *testing.T) {
			table += fmt.Sprintf("| %s | %s |\n", name, strings.Join(measureIllNode(t, fault, leads), " | "))
		})
	}
	for _, fault := range illFaults {
		measure("follower "+fault.name, fault, false)
		measure("leader "+fault.name, fault, true)
	}
	measure("follower "+auditStall.name, auditStall, false)
	measure(twoSlowDisks.name, twoSlowDisks, false)
	for _, pause := range sharedPauses {
		measure(pause.name, pause, false)
	}
	fmt.Printf("\n%s\n", table)
}

// measureIllNode returns a table cell for each route.
func measureIllNode(t *testing.T, fault illFault, leads bool) (cells []string) {
	c := startIllCluster(t)
	steerer := c.startSteering()
	urls := []string{c.startHAProxy(illRoutes[0]), c.startHAProxy(illRoutes[1]), steerer.url}
	clients := illClients
	if fault.hangs { // only a client's own timeout moves it off a node that does not answer
		clients = []string{busyGoSDK, ownClient}
	}
	if fault.everywhere { // the pause outlasts pluginTimeout
		clients = []string{goSDK, busyGoSDK, boto3}
	}
	logs := map[[2]string]*callLog{}
	for i, route := range illRoutes {
		for _, client := range clients {
			logs[[2]string{route, client}] = c.startClients(client, urls[i])
		}
	}
	ill := c.awaitHealthy()
	if !leads {
		ill = c.followers(ill)[0]
	}
	steerer.random.Store(true)
	began := time.Now()
	fault.begin(c, ill)
	<-time.After(faultLength)
	for _, route := range illRoutes {
		var failures, pauses []string
		for _, client := range clients {
			seen := logs[[2]string{route, client}].since(began)
			seen.check(t, route+", "+client, goalOf(fault, route, client))
			failures = append(failures, fmt.Sprint(len(seen.failed)))
			pauses = append(pauses, fmt.Sprintf("%.1f", seen.pause.Seconds()))
		}
		cells = append(cells, fmt.Sprintf("%s failed, %s s", strings.Join(failures, " / "), strings.Join(pauses, " / ")))
	}
	return cells
}

func (o observation) check(t *testing.T, who string, goal illGoal) {
	t.Helper()
	if goal.pause > 0 && o.pause > goal.pause {
		t.Errorf("%s: reads paused for %v, want %v at most", who, o.pause, goal.pause)
	}
	if goal.slowUntil > 0 && o.lastSlowRead >= goal.slowUntil {
		t.Errorf("%s: a read that began %v into the fault took %v or longer", who, o.lastSlowRead, slowRead)
	}
	for _, call := range o.failed {
		if after := time.Unix(0, call.Began).Sub(o.began); goal.failsUntil == 0 || after >= goal.failsUntil {
			t.Errorf("%s: a call that began %v into the fault failed: %s", who, after, call.Error)
			return
		}
	}
}
