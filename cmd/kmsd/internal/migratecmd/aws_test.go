package migratecmd_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// sourceCalls makes a dry run, and returns when each operation of the source was called.
func (r *rig) sourceCalls(flags string) map[string][]time.Time {
	calls := map[string][]time.Time{}
	r.intercept(func(w http.ResponseWriter, request *http.Request) {
		r.mu.Lock()
		if strings.Contains(request.Header.Get("Authorization"), source) {
			calls[operation(request)] = append(calls[operation(request)], time.Now())
		}
		r.mu.Unlock()
		r.node.ServeHTTP(w, request)
	})
	r.migrate(0, fromAWS+"--dry-run "+flags)
	r.intercept(r.node.ServeHTTP)
	return calls
}

// exceedsAQuarter reports whether a second's quota of calls is used up within four seconds.
func exceedsAQuarter(calls []time.Time, quota int) bool {
	for i := quota; i < len(calls); i++ {
		if calls[i].Sub(calls[i-quota]) <= 4*time.Second {
			return true
		}
	}
	return false
}

func TestReadsStayBelowAQuarterOfTheQuotas(t *testing.T) {
	withRig(t, func(r *rig) {
		for i := range 55 {
			r.put(source, fmt.Sprint("db", i), 1, 1)
		}
		for i := range 5 {
			r.put(source, fmt.Sprint("/token", i), 1, 4)
		}
		if n := len(r.sourceCalls("token")["GetParameter"]); n != 5 {
			r.Errorf("%d calls of GetParameter for 5 parameters", n)
		}
		// A disabled key makes the command read each version separately.
		key := r.call(source, "kms:CreateKey", obj{})["KeyMetadata"].(obj)["KeyId"]
		for _, id := range []any{key, "alias/aws/ssm"} {
			r.call(source, "ssm:PutParameter", obj{"Name": "/moved", "Value": "v", "Type": "SecureString", "KeyId": id, "Overwrite": true})
		}
		r.put(source, "/moved", 1, 45)
		r.call(source, "kms:DisableKey", obj{"KeyId": key})

		byDefault := r.sourceCalls("")
		raised := r.sourceCalls("--quota-percent 100")
		for name, quota := range map[string]int{"GetParameter": 40, "GetParameterHistory": 3, "ListSecretVersionIds": 50, "GetResourcePolicy": 50} {
			if exceedsAQuarter(byDefault[name], quota) {
				r.Errorf("%s is called too often", name)
			}
			if !exceedsAQuarter(raised[name], quota) {
				r.Errorf("the flag does not raise the rate of %s", name)
			}
		}
		r.migrate(2, fromAWS+"--quota-percent 0", "at least 1")
	})
}

// The runbook's step 5 has these figures.
func TestDurationOfACatchUp(t *testing.T) {
	withRig(t, func(r *rig) {
		const n = 24
		for i := range n {
			r.put(source, fmt.Sprint("db", i), 1, 1)
			r.put(source, fmt.Sprint("/token", i), 1, 1)
		}
		r.migrate(0, fromAWS+"--quota-percent 10000")
		for flags, perThousand := range map[string]time.Duration{
			"--only secrets":                        90 * time.Second,
			"--only parameters":                     23 * time.Minute,
			"--only parameters --quota-percent 100": 6 * time.Minute,
		} {
			start := time.Now()
			r.migrate(0, fromAWS+"--update "+flags, "24 unchanged")
			if got := time.Since(start) * 1000 / n; (got - perThousand).Abs() > perThousand/7 {
				r.Errorf("%s takes %s for 1,000 values, want about %s", flags, got, perThousand)
			}
		}
	})
}

// renamedNetwork connects every address to one of the simulated network.
type renamedNetwork struct {
	cli.Network
	address string
}

func (n renamedNetwork) Dial(ctx context.Context, _ string) (net.Conn, error) {
	return n.Network.Dial(ctx, n.address)
}

func TestSourceWithAnEndpointForEachService(t *testing.T) {
	withRig(t, func(r *rig) {
		setEndpoints := func(urls ...string) {
			text := fmt.Sprintf(profiles, r.endpoint, source, testkit.AccessKey, testkit.RootSecret)
			text = strings.Replace(text, "endpoint_url = "+r.endpoint, "services = each", 1) + "[services each]\n"
			for i, url := range urls {
				text += []string{"kms", "secrets_manager", "ssm"}[i] + " =\n  endpoint_url = " + url + "\n"
			}
			r.check(os.WriteFile(r.profiles, []byte(text), 0o600))
		}
		r.put(source, "db", 1, 1)
		setEndpoints(r.endpoint, r.endpoint)
		r.migrate(2, fromAWS, "one for each of")
		setEndpoints(r.endpoint, r.endpoint, r.endpoint)
		r.migrate(0, fromAWS+"--prefix one/", "1 copied")

		r.dialer = renamedNetwork{r.network, strings.TrimPrefix(r.endpoint, "http://")}
		const domain = "-fips." + source + ".amazonaws.com"
		setEndpoints("http://kms"+domain, "http://secretsmanager"+domain, "http://ssm"+domain)
		r.migrate(0, fromAWS, "1 copied")
		if origin := r.tagOf(targetRegion, "db", "kmsd:source"); !strings.HasPrefix(origin, "AWS arn:") {
			r.Errorf("the copy's source is %q, want the one that a profile without endpoints has", origin)
		}
	})
}

func TestSourceProfileWithMFA(t *testing.T) {
	withRig(t, func(r *rig) {
		r.put(source, "db", 1, 1)
		r.intercept(func(w http.ResponseWriter, request *http.Request) {
			if operation(request) != "" {
				r.node.ServeHTTP(w, request)
				return
			}
			if request.FormValue("TokenCode") != "012345" || request.FormValue("DurationSeconds") != "3600" {
				r.Errorf("STS got %v", request.Form)
			}
			w.Header().Set("X-Amzn-Requestid", "1")
			fmt.Fprintf(w, `<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>%s</AccessKeyId><SecretAccessKey>%s</SecretAccessKey>
<SessionToken></SessionToken><Expiration>2100-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>`, testkit.AccessKey, testkit.RootSecret)
		})
		r.stdin = strings.NewReader("")
		r.migrate(1, "aws --from-profile mfa --yes", "six digits")
		r.stdin = strings.NewReader("012345\r\n")
		r.migrate(0, "aws --from-profile mfa --yes")
		r.want("db", 1, 1)
	})
}
