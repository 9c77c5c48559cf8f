package server

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
)

const (
	// startCheckInterval is how often a running node tests whether it could start again.
	startCheckInterval = 10 * time.Second
	// startRetryDelay is the delay before a new problem is confirmed. Files may have been in the middle of a change.
	startRetryDelay = time.Second
	// startCheckLimit is how long a test may take before that is a problem in itself.
	startCheckLimit = 2 * sealTimeout
)

// A startWatch tests whether a running node could start again, with the settings and files that are on disk
// now. Otherwise a lost key or a wrong setting would show only at the next start, on all nodes at once.
type startWatch struct {
	cfg     *Config
	cluster *cluster.Node
	// stamps identify the files behind each seal as they were at the start, by the seal's setting.
	stamps map[string]string
	last   atomic.Pointer[startReport]
	hangs  atomic.Bool
}

// A startReport is the immutable outcome of one test.
type startReport struct {
	problems []StartProblem
	seals    []sealTest
}

func newStartWatch(cfg *Config, member *cluster.Node, registry prometheus.Registerer) *startWatch {
	w := &startWatch{cfg: cfg, cluster: member, stamps: map[string]string{}}
	for _, s := range cfg.Seals {
		w.stamps[s.String()] = w.stamp(s)
	}
	w.last.Store(new(startReport))
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "kmsd_seal_failing", Help: "1 if a seal of this node would not open it, including an offline spare that is no longer valid; otherwise 0.",
	}, func() float64 {
		if slices.ContainsFunc(w.last.Load().seals, sealTest.failed) || w.hangs.Load() || member.Status().SpareLost {
			return 1
		}
		return 0
	}))
	return w
}

// run repeats the test until ctx is canceled.
func (w *startWatch) run(ctx context.Context) {
	for sleep.For(ctx, startCheckInterval) {
		overdue := time.AfterFunc(startCheckLimit, func() { w.hangs.Store(true) })
		w.refresh(ctx, remoteSealCheckInterval)
		overdue.Stop()
		w.hangs.Store(false)
	}
}

// refresh tests, and publishes the outcome. The success of a KMS or HSM is reused if it is younger than maxAge.
func (w *startWatch) refresh(ctx context.Context, maxAge time.Duration) *startReport {
	before := w.last.Load()
	report := w.test(ctx, before, maxAge)
	if len(report.notIn(before)) > 0 && sleep.For(ctx, startRetryDelay) {
		report = w.test(ctx, report, remoteSealCheckInterval)
	}
	if ctx.Err() == nil {
		report.logChanges(w.cfg.Log, w.last.Swap(report))
	}
	return report
}

func (w *startWatch) test(ctx context.Context, before *startReport, maxAge time.Duration) *startReport {
	check, settings := w.checkCurrentSettings(ctx)
	report := new(startReport)
	seals, _ := settings.Seals() // Finalize has parsed them
	for _, s := range seals {
		report.seals = append(report.seals, w.testSeal(ctx, s, before, maxAge))
	}
	w.testSecret(ctx, &report.seals[0])
	check.judgeSeals(report.seals, settings, w.cluster.State().View())
	if err := w.cluster.SealedFiles().Check(); err != nil && !slices.ContainsFunc(report.seals, sealTest.failed) {
		check.add(StartAtRisk, doctor.Seal, "an offline spare or a new seal may not open the node", err, addSpareSeal(seals))
	}
	report.problems = check.Problems
	return report
}

// checkCurrentSettings also returns the settings whose seals should be tested.
func (w *startWatch) checkCurrentSettings(ctx context.Context) (*StartCheck, *config.Config) {
	settings, err := w.cfg.currentSettings()
	check := checkSettings(ctx, settings, discardLog, w.cfg.now())
	check.HSMs.Close()
	if err != nil {
		check.add(StartInvalid, doctor.Node, invalidSettings, err, fixSettingsFile)
	}
	check.checkFiles(settings)
	check.checkListenAddresses(settings)
	return check, settings
}

// notIn returns the problems that another report does not have.
func (r *startReport) notIn(other *startReport) []StartProblem {
	return slices.DeleteFunc(slices.Clone(r.problems), func(p StartProblem) bool {
		return slices.ContainsFunc(other.problems, func(o StartProblem) bool { return o.text == p.text })
	})
}

func (r *startReport) logChanges(log *slog.Logger, before *startReport) {
	for _, p := range r.notIn(before) {
		if p.Severity == StartAtRisk {
			log.Warn("the node's next start is at risk", "why", p.String())
		} else {
			log.Error("the node's next start would fail", "why", p.String())
		}
	}
	for _, p := range before.notIn(r) {
		log.Info("a problem with the node's next start is solved", "why", p.text)
	}
}

func (w *startWatch) warnings() (out []warning) {
	if w == nil {
		return nil
	}
	for _, p := range w.last.Load().problems {
		out = append(out, withFix(p.kind().New(p.String()), p.fix))
	}
	if w.hangs.Load() {
		out = append(out, withFix(doctor.WarnStartAtRisk.New("the node may not start again, because reading its seal or settings hangs"), showMounts))
	}
	return out
}

// probe tests now, for kmsd doctor. It cannot lock a token, because the process sends a rejected PIN only once.
func (w *startWatch) probe(ctx context.Context) (results []doctor.Result) {
	if len(w.cfg.Seals) == 0 {
		return []doctor.Result{doctor.Seal.Skip("the node has no seal setting", nil, "kmsd setup")}
	}
	report := w.refresh(ctx, 0)
	for _, t := range report.seals {
		name := "the " + t.seal.Kind + " seal"
		switch {
		case t.failed(), t.changed: // these are among the problems
		case t.seal.Interactive(), t.at.IsZero():
			results = append(results, doctor.Seal.Skip(name+" is tried only when the node starts", nil, doctor.FixRestart))
		default:
			results = append(results, doctor.Seal.OK(name+" opens the node"))
		}
	}
	for _, p := range report.problems {
		results = append(results, p.Result())
	}
	return results
}
