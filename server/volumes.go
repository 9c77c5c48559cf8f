package server

import (
	"context"
	"fmt"
	"math"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/internal/volume"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// The status warns when less than lowDiskPercent of a volume is free, or when it will be full
	// within diskFullWarningPeriod.
	lowDiskPercent        = 10
	diskFullWarningPeriod = 30 * 24 * time.Hour
	// reserveCheckInterval is how often the node checks that its disk space reserve is in place.
	reserveCheckInterval = 10 * time.Second
)

// A monitoredVolume is a volume that the node writes to.
type monitoredVolume struct {
	*volume.Watch
	holds []string // what is stored on it, as the admin API names it
	name  string   // for messages
	dir   string
}

// watchVolumes sets up the monitoring of the volumes of the data directory and the audit log, which
// may be the same.
func (n *Server) watchVolumes(registry prometheus.Registerer) error {
	cfg := &n.cfg
	if cfg.ReserveDisk {
		n.holdReserve()
	}
	watch := func(dir, name string, holds ...string) {
		w := volume.New(volume.Config{
			Dir:     dir,
			File:    filepath.Join(cfg.DataDir, "room-"+holds[0]+".json"),
			Measure: cfg.diskSpace,
			Now:     cfg.now,
			Logger:  cfg.Log,
		})
		n.volumes = append(n.volumes, monitoredVolume{Watch: w, holds: holds, name: name, dir: dir})
	}
	if volume.Same(cfg.DataDir, cfg.AuditDir) {
		watch(cfg.DataDir, "the data directory's volume", admin.HoldsData, admin.HoldsAudit)
	} else {
		watch(cfg.DataDir, "the data directory's volume", admin.HoldsData)
		watch(cfg.AuditDir, "the audit log's volume", admin.HoldsAudit)
	}
	for _, v := range n.volumes {
		for _, holds := range v.holds {
			if err := v.register(registry, holds); err != nil {
				return err
			}
		}
	}
	return nil
}

// register registers the volume's metrics, with holds as the value of the volume label.
func (v monitoredVolume) register(registry prometheus.Registerer, holds string) error {
	for _, gauge := range []struct {
		name, help string
		value      func() float64
	}{
		{"kmsd_volume_free_bytes", "Free disk space on the volume of the data directory (data) or the audit log (audit).",
			func() float64 { return float64(v.Room().Free) }},
		{"kmsd_volume_size_bytes", "Total size of the volume of the data directory (data) or the audit log (audit).",
			func() float64 { return float64(v.Room().Size) }},
		{"kmsd_volume_full_in_seconds", "Estimated time until the volume is full, at the growth rate of the last few days. +Inf if usage is not growing or there is less than a full day of data.",
			func() float64 {
				if in, ok := v.Full(); ok {
					return in.Seconds()
				}
				return math.Inf(1)
			}},
	} {
		if err := registry.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: gauge.name, Help: gauge.help, ConstLabels: prometheus.Labels{"volume": holds},
		}, gauge.value)); err != nil {
			return err
		}
	}
	return nil
}

// runVolumes monitors the volumes until ctx is canceled. Stop does not wait for these goroutines,
// because a hanging disk could block it forever.
func (n *Server) runVolumes(ctx context.Context) {
	for _, v := range n.volumes {
		go v.Run(ctx)
	}
	if !n.cfg.ReserveDisk {
		return
	}
	go func() {
		tick := time.NewTicker(reserveCheckInterval)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
				n.holdReserve()
			}
		}
	}()
}

// reserve returns the disk space reserve of the data directory.
func (n *Server) reserve() volume.Reserve {
	return volume.Reserve{Dir: n.cfg.DataDir, File: filepath.Join(n.cfg.DataDir, "reserve"), Measure: n.cfg.diskSpace}
}

// releaseReserve frees the reserve if the disk is full, so that the node can start.
func (n *Server) releaseReserve() {
	released, err := n.reserve().GiveBack()
	if err != nil {
		n.cfg.Log.Warn("releasing the reserved disk space", "err", err)
	}
	if released {
		n.cfg.Log.Warn("the disk is full: the node released its reserved disk space to start", "dir", n.cfg.DataDir)
	}
}

// holdReserve reserves disk space, if enough is free, so that the node can start on a full disk.
func (n *Server) holdReserve() {
	if err := n.reserve().Hold(); err != nil {
		n.cfg.Log.Warn("reserving disk space", "err", err)
	}
}

// volumeStatus returns the state of the volumes, and warnings for the operator.
func (n *Server) volumeStatus() (list []admin.Volume, warnings []warning) {
	for _, v := range n.volumes {
		space := v.Room()
		status := admin.Volume{Holds: v.holds, Free: space.Free, Size: space.Size}
		if space.Below(lowDiskPercent) {
			warnings = append(warnings, doctor.WarnDiskLow.About(v.dir, fmt.Sprintf("less than %d %% of %s is free", lowDiskPercent, v.name)))
		}
		if space.LowOnInodes() {
			text := v.name + " has few or no free inodes, which every new file needs: delete unneeded files, or enlarge the volume"
			warnings = append(warnings, doctor.WarnInodesLow.About(v.dir, text))
		}
		if in, ok := v.Full(); ok {
			status.Full = n.cfg.now().Add(in).UTC().Truncate(time.Second)
			if in < diskFullWarningPeriod {
				text := fmt.Sprintf("%s will be full on %s at the growth rate of the last few days", v.name, status.Full.Format(time.DateOnly))
				warnings = append(warnings, doctor.WarnDiskFilling.About(v.dir, text))
			}
		}
		list = append(list, status)
	}
	if e, ok := n.auditLog.Eviction(); ok {
		warnings = append(warnings, doctor.WarnAuditEvicted.New(evictionWarning(e, n.cfg.AuditRetention)))
	}
	return list, warnings
}
