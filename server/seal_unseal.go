package server

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/crypto/seal/shamir"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// unsealServer serves the admin socket while the node is waiting to be unsealed. At that point the node
// has no state, and no certificate for its other ports.
type unsealServer struct {
	reason atomic.Pointer[string]
	server *http.Server  // nil before the first wait
	shares *shamir.Seal  // nil if the node has no Shamir seal
	retry  chan struct{} // makes the node retry its seals
}

// waitForSeal reports to operators and to the service manager why the node is still sealed.
func (n *Server) waitForSeal(cause error) {
	text := "the node waits for its seal: " + strings.ReplaceAll(cause.Error(), "\n", "; ")
	n.unseal.reason.Store(&text)
	n.Notify("EXTEND_TIMEOUT_USEC=60000000\nSTATUS=" + text)
	if n.unseal.server != nil || n.cfg.AdminSocket == "" {
		return
	}
	l, err := n.listenAdmin()
	if err != nil {
		n.cfg.Log.Warn("listening on the admin socket", "err", err)
		return
	}
	n.unseal.server = &http.Server{Handler: &n.unseal, ReadHeaderTimeout: time.Second, WriteTimeout: time.Second}
	n.background.Go(func() { _ = n.unseal.server.Serve(l) }) // returns when the server is closed
}

// prepareSeals arranges a warning for a seal that fails while another one unseals the node. The
// warning is logged, and stays in the status for as long as the node runs. It also makes a Shamir
// seal take its shares from the admin socket.
func (n *Server) prepareSeals() {
	n.cfg.warnings = append(n.cfg.warnings, doctor.WarnWeakSeal.Each(n.cfg.Seals.CommentWarnings())...)
	seals, ok := n.cfg.Seal.(*seal.Any)
	if !ok {
		return
	}
	n.unseal.shares = config.SharesOf(seals)
	if n.unseal.shares != nil {
		n.unseal.shares.SetPrompt(nil)
		n.unseal.retry = make(chan struct{}, 1)
	}
	seals.Failed = func(kind string, cause error) {
		n.cfg.Log.Warn("a seal does not open this node, another does", "kind", kind, "err", cause)
		text := "when this node started, its " + kind + " seal did not open it: see the node's log for the reason"
		n.cfg.warnings = append(n.cfg.warnings, doctor.WarnSealFailed.New(text))
	}
}

// ServeHTTP accepts shares, and answers all other requests with the reason why the node is sealed.
func (s *unsealServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if s.shares == nil || r.Method != admin.Unseal.Method || r.URL.Path != admin.Unseal.Path {
		writeError(w, http.StatusServiceUnavailable, awstypes.CodeServiceUnavailable, *s.reason.Load())
		return
	}
	changed, err := s.applyUnsealRequest(r)
	if err != nil {
		writeError(w, http.StatusBadRequest, awstypes.CodeValidation, err.Error())
		return
	}
	out := &admin.UnsealResponse{Sets: []admin.ShareSet{}}
	for _, set := range s.shares.Progress() {
		out.Sets = append(out.Sets, admin.ShareSet(set))
	}
	_, _ = w.Write(out.AppendJSON(nil)) // a client that has disconnected can retry
	if changed {
		select {
		case s.retry <- struct{}{}:
		default:
		}
	}
}

// maxUnsealBytes limits the size of an unseal request, in bytes.
const maxUnsealBytes = 4 << 10

// applyUnsealRequest applies an unseal request, and reports whether it has changed anything.
func (s *unsealServer) applyUnsealRequest(r *http.Request) (changed bool, err error) {
	body, err := io.ReadAll(http.MaxBytesReader(nil, r.Body, maxUnsealBytes))
	if err != nil {
		return false, err
	}
	defer clear(body)
	var in admin.UnsealRequest
	if err := admin.Decode(body, &in); err != nil {
		return false, err
	}
	if in.Reset != nil && *in.Reset {
		s.shares.Forget()
	}
	if in.Share != nil {
		_, err = s.shares.Add(*in.Share)
	}
	return in.Share != nil || in.Reset != nil, err
}

func writeError(w http.ResponseWriter, status int, code, message string) {
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"__type": code, "message": message})
}

// close releases the socket for the admin API. The client that submitted the last share receives
// its response first.
func (s *unsealServer) close() error {
	if s.server == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = s.server.Shutdown(ctx) // a slower client gets no response
	return s.server.Close()
}
