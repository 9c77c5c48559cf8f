package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/wire/admin"
)

// Parts of the warnings that the checks look for.
const (
	stallWarning      = "has made no progress"
	lostBackupWarning = "automatic backups are lost"
	ownKeyWarning     = "cannot be restored while this cluster is off"
	searchWarning     = "audit records are missing"
	copyWarning       = "searches lack part of another node's audit log"
	targetWarning     = "audit records were deleted or damaged before the target"
	deletionWarning   = "a used key is pending deletion"
)

func (m *machine) status() (status *admin.GetStatusResponse) {
	m.world.await(healLimit, "a node reports no status", func() (err error) {
		status, err = m.world.operator.client(m).Do(background, admin.GetStatus, nil)
		return err
	})
	return status
}

func (m *machine) warnsOf(part string) bool { return anyContains(m.status().Warnings, part) }

func anyContains(texts []string, part string) bool {
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, part) })
}

// checkHealthy returns an error unless all members count as healthy, and none has a warning without a cause.
func (w *world) checkHealthy() error {
	for _, m := range w.members {
		if !w.countsAsHealthy(m) {
			return fmt.Errorf("%v does not count as healthy", m)
		}
		unfounded := []string{stallWarning, lostBackupWarning, ownKeyWarning, deletionWarning}
		if !m.isDamaged(ownAuditFiles) {
			unfounded = append(unfounded, searchWarning, targetWarning)
		}
		warnings := m.status().Warnings
		for _, part := range unfounded {
			if anyContains(warnings, part) {
				return fmt.Errorf("false alarm: %v warns %q: %q", m, part, warnings)
			}
		}
	}
	return nil
}
