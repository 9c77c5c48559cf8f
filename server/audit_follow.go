package server

import (
	"context"
	"sync"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// copyScanInterval is how often the node checks for new copies of other nodes' logs.
const copyScanInterval = 250 * time.Millisecond

// followRecords feeds the records of this node's log and of its copies of other logs to the search
// index and the usage counter, until ctx is canceled.
func (n *Server) followRecords(ctx context.Context) {
	consumers := []search.Consumer{n.index}
	n.background.Go(func() { n.index.Run(ctx) })
	if n.usage != nil {
		consumers = append(consumers, n.usage)
		n.background.Go(func() { n.usage.Run(ctx) })
	}
	f := search.NewFollower(n.cfg.Log, consumers...)
	var followed sync.Map // the names of the logs
	follow := func() {
		for _, log := range n.searchableLogs() {
			if _, already := followed.LoadOrStore(log.Name, true); already {
				continue
			}
			n.index.After(log) // register the log before the first search
			n.background.Go(func() {
				if log.Name == n.cluster.ID() {
					f.Follow(ctx, log)
				} else {
					n.followCopy(ctx, log)
				}
				n.index.Forget(log.Name)
				followed.Delete(log.Name) // a new log may reuse the name
			})
		}
	}
	follow()
	n.background.Go(func() { n.watchCopies(ctx) })
	n.background.Go(func() {
		for ctx.Err() == nil {
			sleep.For(ctx, copyScanInterval)
			follow()
		}
	})
}

// followCopy follows a copy of another node's log until it ends.
func (n *Server) followCopy(ctx context.Context, log search.Log) {
	var counting sync.WaitGroup
	if n.usage != nil {
		counting.Go(func() { n.usage.FollowCopy(ctx, log) })
	}
	n.index.FollowCopy(ctx, log, n.ownerOf(log.Name))
	counting.Wait()
}

// indexTopic names the requests with which members get each other's search index.
const indexTopic = "index"

// ownerOf gives the index access to the member that writes a log.
func (n *Server) ownerOf(log string) search.Owner {
	return search.Owner{
		Busy: func() bool { return n.logCopies.Busy(log) },
		Ask: func(ctx context.Context, request []byte) ([]byte, error) {
			return n.logCopies.Call(ctx, log, indexTopic, request)
		},
	}
}

// answerIndex answers another member's request for the index of this node's log.
func (n *Server) answerIndex(_ context.Context, request []byte) ([]byte, error) {
	return n.index.Answer(n.cluster.ID(), request), nil
}

// searchableLogs returns the node's own audit log and the copies of the others'.
func (n *Server) searchableLogs() []search.Log {
	own := func() uint64 { seq, _ := n.auditLog.Head(); return seq }
	list := []search.Log{{Name: n.cluster.ID(), Dir: n.cfg.AuditDir, Wait: n.auditLog.Wait, Head: own}}
	for _, c := range n.logCopies.Copies() {
		list = append(list, search.Log{Name: c.Name, Dir: c.Dir, Wait: c.Wait, Head: func() uint64 { return c.Head().Seq }})
	}
	return list
}
