package migratecmd_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/valuecmd"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

const (
	denied    = "AccessDeniedException"
	quotaFull = "LimitExceededException"
	lost      = "lost" // the write takes effect, but its outcome stays unknown
)

var isRead = regexp.MustCompile(`^(Get|List|Describe|$)`).MatchString

// stop runs the command with a fault at its nth write, and reports whether it has that many.
func (r *rig) stop(n int, fault, args string) (out string, stopped bool) {
	r.Helper()
	var writes []string
	var syncWrite string
	r.intercept(func(w http.ResponseWriter, request *http.Request) {
		id := request.Header.Get("Amz-Sdk-Invocation-Id")
		body := bodyOf(request)
		r.mu.Lock()
		if !isRead(operation(request)) && !slices.Contains(writes, id) {
			writes = append(writes, id)
		}
		if strings.Contains(body, "kmsd:synced") {
			syncWrite = id
		}
		number := slices.Index(writes, id) + 1
		r.mu.Unlock()
		switch {
		case fault == lost && number == n:
			r.node.ServeHTTP(httptest.NewRecorder(), request)
			refuse(w, http.StatusInternalServerError, "InternalServerError")
		case fault != lost && number >= n:
			refuse(w, http.StatusBadRequest, fault)
		default:
			r.node.ServeHTTP(w, request)
		}
	})
	code, out := r.run(args)
	r.intercept(r.node.ServeHTTP)
	stopped = len(writes) >= n
	onlyTagDenied := fault == denied && stopped && writes[n-1] == syncWrite
	stopped = stopped && !onlyTagDenied
	if stopped != (code != 0) || (fault == lost && len(writes) > n) {
		r.Fatalf("%s at write %d: exit code %d after %d writes:\n%s", fault, n, code, len(writes), out)
	}
	return out, stopped
}

// stopEverywhere stops a new copy at each write in turn, checks what it serves, and has it finished.
func (r *rig) stopEverywhere(kind, fault string, tags int, finish func(name string)) {
	for n := 1; ; n++ {
		name := fmt.Sprintf("%s-%s-%d-%02d", kind, fault, tags, n)
		r.put(source, name, 1, 3)
		r.addTags(source, name, tags)
		if isParameter(name) {
			r.call(source, "ssm:LabelParameterVersion", obj{"Name": name, "ParameterVersion": 2, "Labels": []string{"live"}})
		}
		out, stopped := r.stop(n, fault, fromAWS+name)
		if !stopped {
			r.want(name, 3, 3)
			return
		}
		value := r.current(name)
		isOld := value != nil && value != "password3"
		isNamed := strings.Contains(out, name+" may serve an old version")
		mayBeOld := isParameter(name) && (isOld || fault == lost)
		if (isOld && !isNamed) || (isNamed && !mayBeOld) {
			r.Errorf("%s serves %v after:\n%s", name, value, out)
		}
		finish(name)
	}
}

func TestStopAtEveryWrite(t *testing.T) {
	sweep.Long(t)
	withRig(t, func(r *rig) {
		for _, kind := range names {
			for _, fault := range []string{denied, quotaFull, lost} {
				r.stopEverywhere(kind, fault, 1, func(name string) {
					r.migrate(0, fromAWS+name)
					r.want(name, 3, 3)
					r.migrate(0, fromAWS+name, `unchanged .* 0 +-\n`)
				})
			}
		}
	})
}

func TestStopAtEveryWriteWhileTheSourceChanges(t *testing.T) {
	withRig(t, func(r *rig) {
		for _, kind := range names {
			r.stopEverywhere(kind, denied, 1, func(name string) {
				r.put(source, name, 4, 4)
				r.migrate(0, fromAWS+name)
				r.want(name, 4, 4)
			})
		}
	})
}

func TestACopyCanBeRolledBack(t *testing.T) {
	sweep.Long(t)
	withRig(t, func(r *rig) {
		copyAndRollBack := func(name string) {
			r.migrate(0, fromAWS+name)
			for _, want := range []int{0, 1} { // a repeated rollback is refused
				if code, out := r.runCommand(new(valuecmd.Secret), "rollback "+name); code != want {
					r.Errorf("%s: exit code %d, want %d: %s", name, code, want, out)
				}
				r.want(name, 2, 3)
			}
		}
		r.stopEverywhere("db", denied, 1, copyAndRollBack)
	})
}

func TestStopAtEveryWriteWithoutRoomForTags(t *testing.T) {
	withRig(t, func(r *rig) {
		for _, kind := range names {
			r.stopEverywhere(kind, denied, 50, func(name string) {
				r.migrate(0, fromAWS+"--overwrite "+name, `not copied: tag "kmsd:source"`)
				if value := r.current(name); value != "password3" {
					r.Errorf("%s serves %v", name, value)
				}
			})
		}
	})
}

func TestRerunAfterTheSourceHasDroppedVersions(t *testing.T) {
	withRig(t, func(r *rig) {
		r.put(source, "/token", 1, 100)
		r.stop(2, denied, fromAWS+"--prefix one/")
		r.stop(3, denied, fromAWS+"--prefix two/")
		r.put(source, "/token", 101, 101)
		var warnings bytes.Buffer
		r.stderr = &warnings
		r.migrate(0, fromAWS+"--prefix two/ --dry-run")
		r.stderr = nil
		if !bytes.Contains(warnings.Bytes(), []byte("/two/token may serve an old version")) {
			r.Errorf("the dry run does not name the outdated copy:\n%s", &warnings)
		}
		r.migrate(0, fromAWS+"--prefix two/", "resume .*the rest of the history")
		r.want("/two/token", 101, 3)
		r.migrate(1, fromAWS+"--prefix one/", "differs in its value: --overwrite", "/one/token may serve an old version")
		r.want("/one/token", 1, 1)
		r.migrate(0, fromAWS+"--prefix one/ --overwrite")
		r.want("/one/token", 101, 2)
		r.migrate(0, fromAWS+"--prefix one/", "1 unchanged")
	})
}

func TestRerunAddsTheCurrentValueIfAVersionIsRefused(t *testing.T) {
	withRig(t, func(r *rig) {
		r.put(source, "/token", 1, 1)
		for _, value := range []string{"password2", "password3"} {
			r.call(source, "ssm:PutParameter", obj{"Name": "/token", "Value": value, "Overwrite": true, "AllowedPattern": "costly|.*"})
		}
		r.intercept(func(w http.ResponseWriter, request *http.Request) {
			body, _ := io.ReadAll(request.Body)
			request.Body = io.NopCloser(bytes.NewReader(body))
			if bytes.Contains(body, []byte("costly")) {
				refuse(w, http.StatusBadRequest, "InvalidAllowedPatternException")
				return
			}
			r.node.ServeHTTP(w, request)
		})
		r.migrate(1, fromAWS, "/token may serve an old version")
		r.migrate(1, fromAWS, "added without its allowed pattern, but the history stops at version 2")
		r.want("/token", 3, 2)
		r.migrate(0, fromAWS, "the rest of the history")
		r.want("/token", 3, 2)
	})
}

// In stored data, a copy may begin with the secret's oldest version, and not name the source.
func TestEarlierUnfinishedCopyIsResumed(t *testing.T) {
	withRig(t, func(r *rig) {
		first := obj{"Name": "db", "SecretString": "password1", "ClientRequestToken": strings.Repeat("1", 32)}
		r.call(source, "secretsmanager:CreateSecret", first)
		r.put(source, "db", 2, 3)
		first["KmsKeyId"] = "alias/shop"
		first["Tags"] = []obj{{"Key": "kmsd:migration", "Value": "unfinished"}}
		r.call(targetRegion, "secretsmanager:CreateSecret", first)
		r.stop(3, quotaFull, fromAWS)
		r.want("db", 3, 1)
		r.migrate(0, fromAWS)
		r.want("db", 3, 3)
	})
}

func TestCurrentOnly(t *testing.T) {
	withRig(t, func(r *rig) {
		for _, name := range names {
			r.put(source, name, 1, 3)
			if out, stopped := r.stop(2, denied, fromAWS+"--current-only "+name); stopped {
				r.Errorf("more than one write:\n%s", out)
			}
			r.want(name, 3, 1)
		}
	})
}

// A confirmation answers yes, after something else has happened.
type confirmation func()

func (meanwhile confirmation) Read(p []byte) (int, error) {
	meanwhile()
	return copy(p, "yes\n"), nil
}

func TestAChangedPlanIsNotCarriedOut(t *testing.T) {
	withRig(t, func(r *rig) {
		r.put(source, "db", 1, 1)
		r.stdin = confirmation(func() {
			r.call(targetRegion, "secretsmanager:CreateSecret", obj{"Name": "db", "SecretString": "password9", "KmsKeyId": "alias/shop"})
		})
		r.migrate(1, "aws --from-profile source --overwrite", "1 to create", "has changed since the plan")
		r.want("db", 9, 1)
	})
}
