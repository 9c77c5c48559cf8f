package commandtest

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// noLock, in a command of interleave, makes its endpoint refuse the lock.
const noLock = " NOLOCK"

// pausing returns an endpoint for a command that delays one write.
func (s *appSite) pausing(line string, write int, pause time.Duration) (flag string, reached *atomic.Bool) {
	var writes atomic.Int32
	reached = new(atomic.Bool)
	return " --endpoint " + s.proxyThrough(func(action string, node http.Handler, w http.ResponseWriter, r *http.Request) {
		if strings.Contains(line, noLock) && strings.HasPrefix(action, "Untag") {
			w.Header().Set("X-Amzn-Requestid", "refused")
			http.Error(w, "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>", http.StatusForbidden)
			return
		}
		if isWriteAction(action) && int(writes.Add(1)) == write {
			reached.Store(true)
			time.Sleep(pause)
		}
		node.ServeHTTP(w, r)
	}), reached
}

// interleave runs two commands on a new application for each pair of their writes. The first command pauses
// before its write, then the second runs up to its own, then the first finishes, and then the second.
// NAME stands for the application. check gets the results of the setup and of the two commands.
func (s *appSite) interleave(setup []string, first, second string, check func(name string, made []result, a, b result) bool) {
	for i := 1; ; i++ {
		for j := 1; ; j++ {
			name := fmt.Sprint("app", time.Now().UnixNano())
			run := func(line string) result {
				return s.run(strings.Fields("app " + strings.NewReplacer("NAME", name, noLock, "").Replace(line))...)
			}
			var made []result
			for _, line := range setup {
				made = append(made, s.app(0, strings.ReplaceAll(line, "NAME", name)))
			}
			firstFlag, firstPaused := s.pausing(first, i, 200*time.Millisecond)
			secondFlag, secondPaused := s.pausing(second, j, 200*time.Millisecond)
			done := make(chan result)
			go func() {
				time.Sleep(100 * time.Millisecond)
				done <- run(second + secondFlag)
			}()
			a := run(first + firstFlag)
			overlapped := secondPaused.Load()
			b := <-done
			if !check(name, made, a, b) {
				s.t.Fatalf("%q paused at write %d, and %q at write %d:\n%+v\n%+v", first, i, second, j, a, b)
			}
			if !firstPaused.Load() {
				return
			}
			if !overlapped { // a later pause of the second command would give the same order
				break
			}
		}
	}
}

func TestConcurrentAppCommandsPrintNoDeadKey(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const create, rotate = "create NAME --key shop", "rotate NAME"
		worksOrFailed := func(r result) bool { return r.code != 0 || s.works(r) }
		oneWorks := func(_ string, _ []result, a, b result) bool {
			return (a.code == 0) != (b.code == 0) && worksOrFailed(a) && worksOrFailed(b)
		}
		s.interleave(nil, create, create, oneWorks)
		s.interleave([]string{create}, rotate, rotate, oneWorks)
		s.interleave(nil, create, "create NAME --parameter-path /a --subject a --issuer https://a.invalid",
			func(name string, _ []result, a, b result) bool {
				return (a.code == 0) != (b.code == 0) && worksOrFailed(a) && s.run("app", "delete", "--yes", name).code == 0
			})
		s.interleave([]string{create, rotate}, rotate+" --finish --yes", rotate+" --cancel --yes",
			func(_ string, keys []result, finish, cancel result) bool {
				old, next := s.works(keys[0]), s.works(keys[1])
				return old != next && next == (finish.code == 0) && old == strings.Contains(cancel.err, "Deleted the access key")
			})
	})
}

func TestConcurrentAppCommandsLoseNoRevocation(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		user := []string{"create NAME --key shop --parameter-path /stays --parameter-path /revoked"}
		role := []string{"create NAME --parameter-path /a --subject revoked --issuer https://a.invalid"}
		bothHold := func(name string, _ []result, a, b result) bool {
			shown := s.app(0, "show "+name).out
			return a.code == 0 && b.code == 0 && !strings.Contains(shown, "revoked") && strings.Contains(shown, "added")
		}
		s.interleave(user, "update NAME --parameter-path /added", "update NAME --remove-parameter-path /revoked", bothHold)
		s.interleave(role, "update NAME --audience added --add-audience", "update NAME --subject next", bothHold)
		s.interleave(user, "delete NAME --yes", "rotate NAME", func(_ string, made []result, a, b result) bool {
			return a.code == 0 && !s.works(made[0]) && !s.works(b)
		})
	})
}

// A stalledWriter blocks, like a pipe that nobody reads.
type stalledWriter time.Duration

func (d stalledWriter) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(d))
	return len(p), nil
}

func TestAppCommandFailsAfterItsLockExpires(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		old := s.app(0, "create shop --key shop")
		stalled := make(chan int)
		go func() {
			stalled <- run(t.Context(), strings.Fields("app rotate shop"), s.process(stalledWriter(45*time.Second), stalledWriter(0)))
		}()
		time.Sleep(time.Second)
		next := s.app(0, "rotate shop", "Waiting for another command")
		if code := <-stalled; code == 0 || !s.works(old) || !s.works(next) {
			t.Errorf("the stalled command exited with %d, and the other gave %+v", code, next)
		}
	})
}

func TestAppRevokesWithoutTheLock(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		old := s.app(0, "create shop --key shop")
		next := s.app(0, "rotate shop")
		s.asUserDenied(`["iam:TagUser","iam:DeletePolicy"]`, func() {
			s.app(0, "update shop --remove-key shop --parameter-path /a", "without the lock", "iam:TagUser")
			s.app(0, "update shop --key shop")
			s.app(0, "rotate shop --finish --yes", "without the lock")
			s.app(3, "delete shop --yes", "Done so far: deleted the access key "+s.exportsOf(next)["AWS_ACCESS_KEY_ID"]+", detached the policy")
		})
		if s.works(old) || s.works(next) {
			t.Error("a deleted key works")
		}
		s.app(0, "delete shop --yes")
	})
}

func TestAppUpdateWithoutTheLockLosesNoRevocation(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		setup := []string{"create NAME --parameter-path /stays --parameter-path /revoked"}
		holdsOrFails := func(name string, _ []result, a, b result) bool {
			shown := s.app(0, "show "+name).out
			return (a.code != 0 || strings.Contains(shown, "added")) && (b.code != 0 || !strings.Contains(shown, "revoked"))
		}
		s.asUserDenied(`["iam:UntagUser"]`, func() {
			s.interleave(setup, "update NAME --parameter-path /added", "update NAME --remove-parameter-path /revoked", holdsOrFails)
		})
		s.interleave(setup, "update NAME --parameter-path /added"+noLock, "update NAME --remove-parameter-path /revoked", holdsOrFails)
	})
}

func TestAppUpdateWithoutTheLockRestoresNoTrust(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const tokens = " --issuer https://a.invalid --audience a"
		setup := []string{"create NAME --parameter-path /a --subject revoked" + tokens}
		staysRevoked := func(name string, _ []result, _, b result) bool {
			return b.code == 0 && !strings.Contains(s.app(0, "show "+name).out, "revoked")
		}
		s.asUserDenied(`["iam:UntagRole"]`, func() {
			s.interleave(setup, "update NAME --audience added --add-audience", "update NAME --subject next"+tokens, staysRevoked)
		})
		s.interleave(setup, "update NAME --subject next"+tokens+noLock, "update NAME --audience added --add-audience",
			func(name string, _ []result, a, b result) bool {
				return b.code == 0 && (a.code != 0) == strings.Contains(s.app(0, "show "+name).out, "revoked")
			})
	})
}

func TestAppLeavesNoLockThatItMayNotRemove(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		var next result
		s.asUserDenied(`["iam:UntagUser"]`, func() {
			s.wantAbsent(s.app(0, "create shop --key shop", "without the lock", "iam:UntagUser"), `\n`)
			next = s.app(0, "rotate shop")
			s.app(0, "rotate shop --finish --yes")
			s.app(0, "rotate shop --cancel --yes", "No rotation")
		})
		if got := s.app(0, "update shop --key shop"); got.err != "" || !s.works(next) {
			t.Errorf("a lock was left, or the new key does not work: %+v", got)
		}
	})
}

func TestAppCreateDoesNotWaitForItsOwnLock(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		if got := s.app(0, "create shop --key shop"); strings.Contains(got.err, "Waiting") {
			t.Errorf("got %q", got.err)
		}
	})
}

func TestAppRotationsWithoutTheLockLeaveAWorkingKey(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const create, rotate = "create NAME --key shop", "rotate NAME"
		const finish, cancel = rotate + " --finish --yes", rotate + " --cancel --yes"
		worksOrFailed := func(r result) bool { return r.code != 0 || s.works(r) }
		noDeadKey := func(_ string, made []result, a, b result) bool {
			return s.works(made[0]) && worksOrFailed(a) && worksOrFailed(b)
		}
		keptKeysWork := func(_ string, keys []result, finished, canceled result) bool {
			newDeleted := strings.Contains(canceled.err, "Deleted the access key")
			return s.works(keys[0]) == (finished.code != 0) && s.works(keys[1]) != newDeleted && (finished.code != 0 || !newDeleted)
		}
		s.asUserDenied(`["iam:UntagUser"]`, func() {
			s.interleave([]string{create}, rotate, rotate, noDeadKey)
			s.interleave([]string{create, rotate}, finish, cancel, keptKeysWork)
		})
		s.interleave([]string{create}, rotate+noLock, rotate, noDeadKey)
		s.interleave([]string{create, rotate}, finish+noLock, cancel, keptKeysWork)
		old := s.app(0, "create shop --key shop")
		s.asUserDenied(`["iam:TagUser"]`, func() { s.wantAbsent(s.app(3, "rotate shop"), "export") })
		s.asUserDenied(`["iam:UpdateAccessKey","iam:DeleteAccessKey"]`, func() { s.app(3, "rotate shop") })
		s.asUserDenied(`["iam:UntagUser"]`, func() { s.wantWorking(true, old, s.app(0, "rotate shop", "Waiting a minute", "nobody can be using")) })
		s.asUserDenied(`["iam:DeleteAccessKey"]`, func() { s.app(3, "rotate shop --finish --yes") })
		s.wantWorking(true, old)
		s.asUserDenied(`["iam:TagUser","iam:UpdateAccessKey"]`, func() { s.app(0, "rotate shop --finish --yes") })
		s.wantWorking(false, old)
	})
}
