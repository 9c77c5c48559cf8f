package deptest_test

import (
	"slices"
	"strings"
)

// libraries lists the direct dependencies and the packages that may import each one. Tests and
// test-only packages may use all of them. An empty list means tests only.
var libraries = map[string][]string{
	// The recovery key pair, whose identity leaves the process once.
	"filippo.io/age": {"server/backup", "cmd/kmsd/internal/backupfile", "cmd/kmsd/client/ageplugin", "cmd/kmsd/internal/pod"},
	// ML-DSA, which the certified FIPS module lacks.
	"filippo.io/mldsa":           {"crypto"},
	"github.com/alecthomas/kong": {"cmd/kmsd/internal/doctorcmd", "cmd/kmsd/internal/keycmd", "cmd/kmsd/internal/commands", "cmd/kmsd/internal/commandtest", "cmd/kmsd/internal/nodecmd", "cmd/kmsd/internal/auditcmd", "cmd/kmsd/internal/encryptcmd", "cmd/kmsd/internal/cli", "cmd/kmsd/internal/settings", "cmd/kmsd/internal/target"},
	// ML-KEM-512, which crypto/mlkem lacks, and secret sharing.
	"github.com/cloudflare/circl": {"crypto", "crypto/seal/shamir"},
	// ECDSA on a curve that crypto/ecdsa lacks.
	"github.com/decred/dcrd/dcrec/secp256k1/v4": {"crypto"},
	// C libraries without cgo.
	"github.com/ebitengine/purego": {"cmd/kmsd-pkcs11", "test/kit/mongocrypt"},
	"github.com/fxamacker/cbor/v2": {"fsm", "service", "cluster", "audit", "crypto", "crypto/attestation", "audit/usage"},
	// The configuration file: strict, without dependencies of its own, maintained.
	"github.com/goccy/go-yaml": {"cmd/kmsd/internal/seed", "cmd/kmsd/internal/nodecmd", "server/config"},
	// SAML signatures, and the XML trees that the signature library works on.
	"github.com/russellhaering/goxmldsig": {"iam/saml"},
	"github.com/beevik/etree":             {"iam/saml"},
	// The tokens of OpenID Connect providers, and JWK sets.
	"github.com/go-jose/go-jose/v4": {"iam/webidentity", "cmd/kmsd/internal/kube", "cmd/kmsd/internal/keycmd"},
	"github.com/gorilla/mux":        {"httpapi"},
	"github.com/hashicorp/go-hclog": {"cluster", "cluster/peernet", "cluster/snapstore"},
	// memberlist's own encoding, used to validate its input.
	"github.com/hashicorp/go-msgpack/v2":  {"cluster/gossip"},
	"github.com/hashicorp/memberlist":     {"cluster/gossip"},
	"github.com/hashicorp/raft":           {"cluster", "cluster/internal/consensus", "cluster/internal/history", "cluster/peernet", "cluster/raftstore", "cluster/snapstore"},
	"github.com/hashicorp/raft-boltdb/v2": {"cluster/raftstore"},
	// The PROXY protocol, with which a load balancer reports the client's address. The
	// library is small and fuzzed, bounds lengths before it allocates, and refuses address families
	// that are not in the specification.
	"github.com/pires/go-proxyproto":      {"httpapi"},
	"github.com/prometheus/client_golang": {"server", "httpapi", "service", "cluster", "cluster/gossip", "audit/store", "audit/nodelogs", "audit/delivery", "internal/apitls", "server/kmipserver", "service/kmsapi/xksclient"},
	"github.com/klauspost/compress":       {"audit/store", "audit/nodelogs", "test/kit/canary", "audit/search"},
	"github.com/ovh/kmip-go":              {"service/kmipapi", "test/kit/archives", "test/deny"},
	"github.com/tidwall/btree":            {"fsm"},
	"go.etcd.io/bbolt":                    {"cluster/raftstore", "audit/usage"},
	"go.opentelemetry.io/otel":            {"server"},
	"golang.org/x/crypto":                 {"crypto", "crypto/seal", "cluster/trust", "cmd/kmsd/internal/keycmd", "cmd/kmsd/internal/keyfile"},
	"golang.org/x/sys":                    {"cmd/kmsd/internal/accesscmd", "cmd/kmsd/internal/child", "cmd/kmsd/internal/cli", "cmd/kmsd/internal/logincmd", "cmd/kmsd/internal/valuecmd", "cmd/kmsd/internal/nodecmd", "test/bench/server", "internal/sys/durable", "server/doctor", "internal/sys/harden", "internal/volume", "cmd/kmsd-pkcs11", "cluster", "cluster/peernet", "audit/store", "audit/delivery", "server/config", "httpapi", "cmd/kmsd/internal/encryptcmd", "cmd/kmsd/internal/machine"},
	"golang.org/x/net":                    {"cmd/kmsd/internal/machine"},
	"golang.org/x/oauth2":                 {"cmd/kmsd/internal/logincmd"},
	"golang.org/x/time":                   {"service", "cmd/kmsd/internal/pod", "cmd/kmsd/internal/encryptcmd/internal/rows", "cmd/kmsd/internal/migratecmd"}, // token buckets
	"golang.org/x/text":                   {"internal/text/textfile"},
	"golang.org/x/term":                   {"cmd/kmsd/internal/cli", "cmd/kmsd/internal/encryptcmd", "cmd/kmsd/internal/valuecmd"},
	"google.golang.org/grpc":              {"cmd/kmsd/client/k8splugin"},
	"k8s.io/kms":                          {"cmd/kmsd/client/k8splugin"},
	// The linearizability checker.
	"github.com/anishathalye/porcupine":  {},
	"github.com/aws/aws-sdk-go-v2":       {"cmd/kmsd/client/adminclient", "cmd/kmsd/internal/demo", "cmd/kmsd/internal/seed", "kmsdtest", "crypto/seal/awskms", "internal/awss3", "internal/sys/awsload", "test/bench/aged", "test/bench/internal/node", "test/bench/server", "service/kmsapi/xksclient", "cmd/kmsd/internal/cli", "cmd/kmsd/internal/logincmd", "cmd/kmsd/internal/machine", "server/config", "cmd/kmsd/client/kmsclient", "cmd/kmsd/client/transport", "cmd/kmsd/client/envelope", "cmd/kmsd/internal/encryptcmd/internal/rows", "examples/go"},
	"github.com/aws/smithy-go":           {"cmd/kmsd/client/kmsclient", "cmd/kmsd/client/transport", "internal/sys/awsload"},
	"github.com/c2sp/wycheproof":         {},
	"github.com/google/go-cmp":           {},
	"github.com/prometheus/client_model": {},
	"go.uber.org/goleak":                 {},
	"go.opentelemetry.io/proto/otlp":     {}, // decodes what a collector receives
	"google.golang.org/protobuf":         {},
}

// library returns the module of the table that an import path belongs to.
func library(path string) (string, bool) {
	var found string
	for module := range libraries {
		if (path == module || strings.HasPrefix(path, module+"/")) && len(module) > len(found) {
			found = module
		}
	}
	return found, found != ""
}

func allowedLibrary(pkg, path string, test bool) string {
	module, known := library(path)
	switch {
	case !known:
		return "the library is not in the table; a new one needs a written reason"
	case test || testOnly(pkg) || slices.Contains(libraries[module], pkg):
		return ""
	case len(libraries[module]) == 0:
		return "only tests may import the library"
	default:
		return "the library is for " + strings.Join(libraries[module], ", ")
	}
}
