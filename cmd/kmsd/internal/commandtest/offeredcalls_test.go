package commandtest

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/apis"
)

// TestOfferedOperations pins the operations of all services, with the permissions that they require
// and the additional features that they support.
func TestOfferedOperations(t *testing.T) {
	t.Parallel()
	today := facts{}
	for _, op := range servedOperations() {
		name := op.Service + " " + op.Name
		today.add(name, op.Actions()...)
		if op.CrossAccount {
			today.add(name, "for other accounts")
		}
		if op.HasDryRun {
			today.add(name, "dry run")
		}
	}
	wantOffered(t, "operations", today)
}

// TestOfferedErrors pins the error codes and their HTTP statuses.
func TestOfferedErrors(t *testing.T) {
	t.Parallel()
	today := facts{}
	for _, code := range awstypes.Codes() {
		today.add(code, "HTTP "+strconv.Itoa(awstypes.Info(code).Status))
	}
	for _, s := range apis.Served.Services() {
		for code, info := range s.Errors {
			today.add(s.Name+" "+code, "HTTP "+strconv.Itoa(info.Status))
		}
	}
	wantOffered(t, "errors", today)
}

// TestOfferedExitCodes pins the meaning of the exit codes, mostly by running a command that exits
// with each.
func TestOfferedExitCodes(t *testing.T) {
	t.Parallel()
	answers := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			panic(http.ErrAbortHandler) // the outcome is unknown to the client
		}
		w.WriteHeader(http.StatusBadRequest)
		_, _ = w.Write([]byte(`{"__type":"ValidationException"}`))
	}))
	defer answers.Close()
	n := newTestNode(t, "")
	n.useKey("AKIAAAAAAAAAAAAAAAAA", "secret")
	today := facts{}
	for meaning, code := range map[string]int{
		"done":                                   runCLI(t, "version").code,
		"failed":                                 n.ask("status").code,
		"wrong arguments or settings":            n.ask("status", "--nonsense").code,
		"refused by the cluster":                 n.ask("members", "--endpoint", answers.URL).code,
		"the outcome is unknown":                 n.ask("token", "create", "--endpoint", answers.URL).code,
		"no node in the data directory":          runCLI(t, "server", "--config", n.config).code,
		"the log or state is of a newer version": cluster.ExitUndecodable,
		"start it again":                         cluster.ExitRestart,
	} {
		today.add(strconv.Itoa(code), meaning)
	}
	wantOffered(t, "exit-codes", today)
}
