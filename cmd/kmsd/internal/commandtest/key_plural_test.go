package commandtest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// customerKeys creates the keys pay/c0, pay/c1 and so on, and returns their ARNs.
func (s *appSite) customerKeys(n int) (arns []string) {
	for i := range n {
		arns = append(arns, s.newKey(fmt.Sprint("pay/c", i), appInput{"Tags": ownerTag("pay/")}))
	}
	return arns
}

func (s *appSite) wantStates(want string, arns ...string) {
	s.t.Helper()
	for _, arn := range arns {
		var out struct{ KeyMetadata struct{ KeyState string } }
		if s.do("kms:DescribeKey", appInput{"KeyId": arn}, &out); out.KeyMetadata.KeyState != want {
			s.t.Errorf("%s is %s, want %s", arn, out.KeyMetadata.KeyState, want)
		}
	}
}

func (s *appSite) wantRotations(want int, arns ...string) {
	s.t.Helper()
	for _, arn := range arns {
		var out struct{ Rotations []struct{} }
		if s.do("kms:ListKeyRotations", appInput{"KeyId": arn}, &out); len(out.Rotations) != want {
			s.t.Errorf("%s has %d rotations, want %d", arn, len(out.Rotations), want)
		}
	}
}

func (s *appSite) wantListed(r result, want ...string) {
	s.t.Helper()
	if got := slices.Sorted(slices.Values(strings.Fields(r.out))); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		s.t.Errorf("got %+v, want the keys %q", r, want)
	}
}

// interruptedAt runs a command, and signals it once the node has applied its nth call of an action. That call gets
// no response, and later ones do not reach the node. It also returns the keys of the calls that were applied.
func (s *appSite) interruptedAt(signal os.Signal, action string, n int, line string) (r result, applied []string) {
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	interrupt := cancel
	if signal != os.Interrupt {
		interrupt = func() { s.t.Errorf("%v would end the process", signal) }
	}
	turn := make(chan struct{}, 1)
	defer func(endpoint string) { s.env["AWS_ENDPOINT_URL"] = endpoint }(s.env["AWS_ENDPOINT_URL"])
	s.env["AWS_ENDPOINT_URL"] = s.proxyThrough(func(called string, node http.Handler, w http.ResponseWriter, r *http.Request) {
		if called != action {
			node.ServeHTTP(w, r)
			return
		}
		turn <- struct{}{}
		defer func() { <-turn }()
		if len(applied) < n {
			applied = append(applied, outputVariables["KEY"].FindString(peekBody(r)))
			if len(applied) < n {
				node.ServeHTTP(w, r)
				return
			}
			node.ServeHTTP(httptest.NewRecorder(), r)
			interrupt()
		}
		panic(http.ErrAbortHandler)
	})
	time.Sleep(time.Second)
	var out, err testtext.Buffer
	p := s.process(&out, &err)
	p.NotifyContext = func(ctx context.Context, signals ...os.Signal) (context.Context, context.CancelFunc) {
		ctx, cancel := context.WithCancel(ctx)
		if slices.Contains(signals, signal) {
			interrupt = cancel
		}
		return ctx, cancel
	}
	code := run(ctx, strings.Fields(line), p)
	turn <- struct{}{}
	defer func() { <-turn }()
	return result{code, string(out.Bytes()), string(err.Bytes())}, applied
}

func peekBody(r *http.Request) string {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	return string(body)
}

func TestTeamDisablesItsPrefixAndUndoesOnlyThat(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		member := s.ownersOf("pay/")[0]
		keys := s.customerKeys(4)
		below := s.newKey("elsewhere", appInput{"Tags": ownerTag("pay/eu/")})
		outside := []string{s.key, s.newKey("pay/untagged", appInput{}), s.newKey("payroll/a", appInput{"Tags": ownerTag("payroll/")})}
		s.as(member, func() {
			s.all(0, "key disable pay/c2 --yes", "key delete pay/c3 --yes")
			s.line(0, "x", "encrypt --key pay/c0")
			s.line(2, "no\n", "key disable pay/", `Keys to disable: 3\. Keys that need nothing: 2\.\n.*last 24 hours: 1\.\n.*their tags: 3\.\nContinue`)
			s.wantStates("Enabled", keys[0], keys[1], below)

			disabled := s.line(0, "yes\n", "key disable pay/", "Disabled 3 keys")
			s.wantListed(disabled, keys[0], keys[1], below)
			s.wantListed(s.line(0, "", "key disable pay/", "Disabled 0 keys"))
			s.line(2, disabled.out, "key enable -", "Keys to enable: 3", "pass --yes")
			s.wantStates("Disabled", keys[0], keys[1], below)
			s.wantStates("Enabled", outside...)

			s.line(0, disabled.out, "key enable - --yes", "Enabled 3 keys")
			s.line(0, s.line(0, "", "key disable pay/ --yes --json").out, "key enable - --yes", "Enabled 3 keys")
			s.line(0, "", "key update pay/ --description customer --yes", "Updated 4 keys", "pending deletion: 1")
			s.line(0, "", "key rotate pay/ --every 1y --yes", "Rescheduled 3 keys")
			s.line(0, "", "key rotate pay/ --yes", "Rotated 3 keys", "disabled: 1", "pending deletion: 1")
			s.line(1, "shop\npay/c0\n", "key rotate - --yes", `\(shop\): no permission`, "Rotated 1 key", "1 key failed")
			s.line(1, "pay/c3\n", "key enable - --yes", "cannot enable a key that is pending deletion")
			s.wantStates("PendingDeletion", keys[3])
			s.line(0, "pay/c3\npay/c0\n", "key undelete - --yes", "need nothing: 1", "Undeleted 1 key")
		})
		s.wantStates("Enabled", keys[0], keys[1], below)
		s.wantStates("Disabled", keys[2], keys[3])
	})
}

func TestPluralKeyCommandsRefuseWhatIsUnclear(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		keys := s.customerKeys(2)
		s.line(3, "", "key disable pya/ --yes", "no key .* has pya/ in its tag")
		s.line(3, "", "key enable pay/ --yes", "takes no prefix")
		s.line(3, "", "key undelete pay/ --yes", "takes no prefix")
		s.line(3, "", "key delete pay/ --yes", "takes one key")
		s.line(3, "pay/c0\n", "key delete - --yes", "takes one key")
		s.line(2, "pay/c0\npay/c1", "key disable - --yes", "line 2.*cut off")
		s.line(0, "", "key disable -", "Disabled 0 keys")
		s.all(2, "key rotate pay/ --every 0 --yes", "key rotate pay/ --material - --yes", "key update pay/ --remove-alias pay/c0 --yes",
			"key rotate pay/c0 --not-rotated-since 1d")
		s.wantStates("Enabled", keys...)

		member := s.ownersOf("pay/")[0]
		named := s.newKey("pay/", appInput{})
		s.as(member, func() { s.line(3, "", "key disable pay/ --yes", "also the name of a key") })
		s.line(3, "", "key update pay/ --tag a=b --yes", `kmsd key update alias/pay/ --tag a=b\n.*kmsd key list --prefix pay/ \| kmsd key update - --tag a=b --yes`)
		s.pasteAfter(s.line(3, "", "key rotate pay/ --yes"), "For that key: ")
		s.wantRotations(1, named)
		s.wantRotations(0, keys...)
		s.line(0, "", "key enable pay/", "pay/ is enabled")
	})
}

func TestKeysOnStandardInputChangeOnce(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		keys := s.customerKeys(2)
		start, id, _ := strings.Cut(keys[0], "key/")
		var far struct{ KeyMetadata struct{ Arn string } }
		mustWork(t, s.root.InRegion("eu-west-1").Call(t.Context(), "kms:CreateKey", appInput{}, &far))
		foreign := strings.Replace(keys[1], s.account, tenantAccount, 1)
		input := strings.Join([]string{id, "pay/c0", keys[0], start + "alias/pay/c0", "gone", foreign, far.KeyMetadata.Arn, ""}, "\n")
		olderNode := s.proxyThrough(func(_ string, node http.Handler, w http.ResponseWriter, r *http.Request) {
			if strings.Contains(peekBody(r), `"keys"`) {
				http.Error(w, `{"__type":"SerializationException"}`, http.StatusBadRequest)
				return
			}
			node.ServeHTTP(w, r)
		})
		for i, flag := range []string{"", " --endpoint " + olderNode} {
			s.line(1, input, "key rotate - --yes"+flag, "alias/gone: not found", foreign+": not found", "Rotated 2 keys", "2 keys failed")
			s.wantRotations(i+1, keys[0], far.KeyMetadata.Arn)
			s.wantRotations(0, keys[1])
		}
		s.line(0, s.line(0, "", "key list --prefix pay/").out, "key rotate - --every 90d --yes", "Rescheduled 2 keys")
		s.line(0, s.line(0, "", "key list --prefix pay/ --json").out, "key rotate - --every 90d --yes", "need nothing: 2")
		s.line(0, "", "key rotate pay/ --every 1y --yes", "Rescheduled 2 keys")
		s.line(0, "", "key rotate pay/ --off --yes", "Rescheduled 2 keys")
		s.line(0, "", "key rotate pay/ --off", "need nothing: 2")
	})
}

func TestPluralUpdateChangesOnlyWhatDiffers(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.customerKeys(3)
		s.line(0, "", "key update pay/c0 --tag a=1")
		s.line(0, "", "key update pay/ --tag a=1 --yes", "Updated 2 keys")
		s.line(0, "", "key update pay/ --tag a=1 --remove-tag b", "need nothing: 3")
		s.line(0, "", "key update pay/ --remove-tag a --tag kmsd:prefix=new/ --yes", "which team owns them", "Updated 3 keys")
		s.line(0, "", "key list --prefix new/", `(?s)(  kmsd:prefix=new/  .*){3}`)

		const leave = "key update new/ --remove-tag kmsd:prefix --tag b=2 --yes"
		s.asUserDenied(`["kms:TagResource"]`, func() { s.line(1, "", leave, `(?s)(no permission.*){3}3 keys failed`) })
		s.line(0, "", leave, "Updated 3 keys")
	})
}

func TestInterruptedDisableListsWhatMayHaveChanged(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		keys := s.customerKeys(40)
		s.line(0, "", "key disable pay/c0 --yes")
		got, applied := s.interruptedAt(syscall.SIGHUP, "DisableKey", 3, "key disable pay/ --yes")
		listed := strings.Fields(got.out)
		isMissing := func(arn string) bool { return !slices.Contains(listed, arn) }
		if got.code != 4 || slices.ContainsFunc(applied, isMissing) || !isMissing(keys[0]) || len(listed) > 20 {
			t.Errorf("after the calls for %q, got %+v", applied, got)
		}
		s.ask("config", "set", "throttle=aws")
		rest := s.line(0, "", "key disable pay/ --yes", "Disabled 36 keys", "so far") // it outlasts the throttling
		s.line(0, got.out+rest.out, "key enable - --yes", "Enabled 39 keys")
		s.wantStates("Disabled", keys[0])
	})
}

func TestPluralDisableStopsIfItsListIsLost(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		keys := s.customerKeys(20)
		reader, closed := io.Pipe()
		reader.Close()
		var err testtext.Buffer
		code := run(t.Context(), strings.Fields("key disable pay/ --yes"), s.process(closed, &err))
		if text := string(err.Bytes()); code != 1 || !strings.Contains(text, "Stopped early") {
			t.Errorf("got exit code %d and %s", code, text)
		}
		for _, arn := range keys {
			if bytes.Contains(err.Bytes(), []byte("Missing from the output: "+arn)) {
				s.wantStates("Disabled", arn)
			} else {
				s.wantStates("Enabled", arn)
			}
		}
	})
}

func TestInterruptedRotationContinuesWithTheOtherKeys(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		keys := s.customerKeys(5)
		s.line(0, "", "key rotate pay/c0")
		got, _ := s.interruptedAt(os.Interrupt, "RotateKeyOnDemand", 2, "key rotate pay/ --yes")
		const lead = "To continue if this stops early: "
		if got.code != 4 || strings.Count(got.err, lead) != 2 {
			t.Errorf("got %+v", got)
		}
		resume := strings.Join(shellArguments(t, got.err, lead), " ")
		s.asUserDenied(`["kms:ListKeyRotations"]`, func() {
			s.line(1, "", resume, "5 keys failed")
			s.wantAbsent(s.line(1, "", "key rotate pay/ --yes", "no permission: kms:ListKeyRotations", "5 keys failed"), lead)
		})
		s.line(0, "", resume, "need nothing: 2", "Rotated 3 keys")
		s.line(0, "", resume, "Rotated 0 keys")
		s.wantRotations(2, keys[0])
		s.wantRotations(1, keys[1:]...)
	})
}

func TestPluralRescheduleNamesThePeriodsThatItReplaces(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.customerKeys(3)
		s.line(0, "", "key rotate pay/c0 --every 90d")
		s.line(cli.ExitUsage, "pay/c0\npay/c1\n", "key rotate - --every 1y", "Keys that have another period, which this replaces: 1.")
		lacking := s.line(0, "", "key list --prefix pay/ --rotation=false")
		s.line(0, lacking.out, "key rotate - --every 1y --yes", "Rescheduled 2 keys")
		s.line(0, "", "key show pay/c0", "90 days")
	})
}

func TestFullKeyQuotaNamesItsSetting(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.customerKeys(1)
		s.ask("config", "set", "quota.keys-per-region=1")
		s.line(cli.ExitRefused, "", "key create pay/more", "An operator can raise the setting quota.keys-per-region")
	})
}

func TestPluralDisableMakesOneCallForEachKey(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.ask("config", "set", "throttle=off")
		keys := s.customerKeys(30)
		var mu sync.Mutex
		calls := map[string]int{}
		counting := s.proxyThrough(func(action string, node http.Handler, w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			calls[action]++ // that of the inventory is ""
			mu.Unlock()
			node.ServeHTTP(w, r)
		})
		list := strings.Repeat(strings.Join(keys, "\n")+"\n", 50)
		for argument, want := range map[string]map[string]int{"pay/": {"DescribeKey": 1, "": 1, "DisableKey": 30}, "-": {"": 3, "DisableKey": 30}} {
			s.wantListed(s.line(0, list, "key disable --yes "+argument+" --endpoint "+counting), keys...)
			if !maps.Equal(calls, want) {
				t.Errorf("key disable %s: got the calls %v, want %v", argument, calls, want)
			}
			clear(calls)
			s.line(0, list, "key enable - --yes")
		}
	})
}
