package server

import (
	"fmt"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/server/doctor"
)

func stallWarnings(s cluster.Stall) []warning {
	if s.For == 0 {
		return nil
	}
	kind := doctor.WarnStalled
	if s.WritesHang {
		kind = doctor.WarnWritesHung
	}
	if s.BlocksWrites {
		kind = doctor.WarnWritesStalled
	}
	text := fmt.Sprintf("%s: the node has made no progress for %v, because %s. %s", kind.Title, s.For, s.Cause, stallRemedy(s))
	return []warning{kind.New(text)}
}

func stallRemedy(s cluster.Stall) string {
	const unlessRestoring = "If a restore is running, wait for it. Otherwise "
	switch {
	case s.WritesHang:
		return "Check its audit volume, and restart the node"
	case s.SlowDisk:
		return unlessRestoring + "stop the node, copy its files to a faster disk with cp -a, mount the copy in their place, and restart it"
	}
	return unlessRestoring + "check the disks and the MTU between the members, and restart the node if the stall remains"
}
