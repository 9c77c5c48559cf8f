package main

import (
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/gossip"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/test/sim/simnet"
	"github.com/kmsd/kmsd/test/sim/simrt"
)

// A process is one run of a kmsd command on a machine.
type process struct {
	*simrt.Process
	machine  *machine
	endpoint *simnet.Endpoint

	ctx       context.Context // canceled by terminate
	terminate func()          // like SIGTERM
	done      chan struct{}
	err       error // why it has ended
	suspended bool

	node   *server.Server // set while a server is open
	opened time.Time
	idle   []*apiConn // the clients' connections to it
}

// execute switches the machine on, runs a program on it, and waits until that has ended.
func (m *machine) execute(program func(*process) error) error {
	endpoint := m.world.net.Endpoint(m.host)
	p := &process{Process: simrt.NewProcess(m.disk), machine: m, endpoint: endpoint, done: make(chan struct{})}
	p.SetResolver(endpoint.Lookup)
	p.ctx, p.terminate = context.WithCancel(background)
	p.endpoint.Sent = func() { m.step(message, "") }
	p.SetSkew(m.skew)
	m.process = p
	m.world.net.SetPower(m.host, true)
	p.Go(func() { p.end(program(p)) })
	<-p.done
	return p.err
}

// end freezes the process's goroutines for good, including the caller if it is one of them.
func (p *process) end(err error) {
	p.machine.process, p.err = nil, err
	p.endpoint.Close()
	p.machine.world.net.Reset(clientHost, p.machine.host) // so that clients do not wait for their timeout
	close(p.done)
	p.Stop()
}

func (p *process) host() cluster.Host {
	return cluster.Host{
		Network: p.endpoint, ListenPackets: p.listenPackets, DiskSpace: p.machine.disk.Space, AdjustRaft: p.adjustRaft,
	}
}

func (p *process) listenPackets(bind string) (gossip.PacketConn, netip.AddrPort, error) {
	at := netip.MustParseAddrPort(bind)
	return p.endpoint.ListenPackets(at), at, nil
}

const trailingLogs = 4

func (p *process) adjustRaft(c *raft.Config) {
	if p.machine.world.shortLog {
		c.TrailingLogs = trailingLogs
	}
	if p.machine.world.earlySnapshot {
		c.SnapshotInterval, c.SnapshotThreshold = 3*time.Second, 12
	}
}

// server does what "kmsd server" does.
func (p *process) server() error {
	n, err := server.Open(background, p.nodeConfig())
	if err != nil {
		return err
	}
	p.machine.identify(n.Cluster().ID())
	p.machine.judgeStateLoss()
	n.Serve(background)
	p.node, p.opened = n, time.Now()
	go p.watchAlarms()
	err = n.Wait(p.ctx)
	p.machine.checkNotApplied()
	p.node = nil
	ctx, cancel := context.WithTimeout(background, 30*time.Second)
	defer cancel()
	if err == nil {
		n.Drain(ctx)
	}
	if stopErr := n.Stop(ctx); stopErr != nil {
		p.machine.log().Warn("stopping the node", "err", stopErr)
	}
	return err
}

func (p *process) nodeConfig() server.Config {
	m := p.machine
	return server.Config{
		DataDir:     m.dataDir(),
		Name:        m.String(),
		Seal:        m.seal,
		Site:        m.site,
		AdminSocket: m.addr(adminPort),
		ClusterAddr: m.addr(clusterPort),
		Advertise:   m.advertised(clusterPort),
		APIAddress:  m.advertised(apiPort),
		AuditDir:    m.auditDir(),
		AuditSync:   m.world.auditSync,
		Limits:      server.APILimits{Connections: 1000, Memory: 256},
		Clock:       m,
		Host:        p.host(),
		Log:         m.log(),

		AuditRetention: store.Retention{Age: m.world.retention},
		AuditTargets:   config.Audit{Stdout: m.world.auditTarget},
		Stdout:         &m.stdout,
		Backups:        m.backupConfig(),

		APIListeners:    []net.Listener{must(p.endpoint.Listen(m.addr(apiPort)))},
		MetricsListener: must(p.endpoint.Listen(m.addr(metricsPort))),
	}
}

func (m *machine) identify(id string) {
	if m.id != id {
		m.id = id
		m.world.names = append(m.world.names, id, m.String())
	}
}
