package deptest_test

import (
	"maps"
	"slices"
	"strings"
)

// all stands for every package of the module.
const all = "*"

// The sets that many rows share.
var (
	wires = []string{"wire", "wire/admin", "wire/cloudtrail", "wire/iam", "wire/kms", "wire/secretsmanager", "wire/ssm", "wire/sts", "wire/xks"}
	// serving lists the dependencies of the pipeline and the handlers.
	serving = slices.Concat([]string{"iam", "iam/sigv4", "audit", "fsm", "crypto", "kms"}, wires)
)

// imports lists, for each package, the packages of the module that it may import. Dependencies
// point downward. Every package has a row.
var imports = map[string][]string{
	"cmd/kmsd":        {"cmd/kmsd/internal/admincmd", "cmd/kmsd/internal/appcmd", "cmd/kmsd/internal/cli", "cmd/kmsd/internal/clientcmd", "cmd/kmsd/internal/doctorcmd", "cmd/kmsd/internal/earlygc", "cmd/kmsd/internal/keycmd", "cmd/kmsd/internal/logincmd", "cmd/kmsd/internal/valuecmd", "cmd/kmsd/internal/nodecmd", "cmd/kmsd/internal/settings", "internal/sys/failpoint", "internal/sys/harden", "internal/version"},
	"cmd/kmsd-pkcs11": {"crypto/seal/pkcs11", "internal/sys/harden"},

	// The commands and their shared code.
	"cmd/kmsd/internal/admincmd":   {all},
	"cmd/kmsd/internal/appcmd":     {"cmd/kmsd/internal/cli", "internal/client/kmsclient", "internal/text/safetext", "kms", "wire/admin"},
	"cmd/kmsd/internal/nodecmd":    {all},
	"cmd/kmsd/internal/backupfile": {"cmd/kmsd/internal/cli", "backup", "crypto", "fsm", "kms", "service", "service/kmsapi", "service/secretsapi", "service/ssmapi", "internal/handlers/kmipapi", "internal/kmip/kmipcert", "internal/text/textfile"},
	"cmd/kmsd/internal/doctorcmd":  {all},
	"cmd/kmsd/internal/cli":        {"internal/client/adminclient", "internal/client/kmsclient", "internal/text/safetext"},
	"cmd/kmsd/internal/logincmd":   {"cmd/kmsd/internal/cli", "internal/client/adminclient", "internal/client/kmsclient", "internal/sys/durable", "internal/text/safetext", "internal/text/textfile"},
	"cmd/kmsd/internal/keycmd":     {"cmd/kmsd/internal/cli", "cmd/kmsd/internal/clientcmd", "crypto", "internal/client/kmsclient", "internal/text/safetext", "internal/text/textfile", "kms", "wire/admin"},
	"cmd/kmsd/internal/valuecmd":   {"cmd/kmsd/internal/cli", "internal/client/envelope", "internal/client/kmsclient", "internal/sys/harden", "internal/text/textfile"},
	"cmd/kmsd/internal/earlygc":    {},
	"cmd/kmsd/internal/machine":    {"internal/sys/durable", "internal/sys/harden", "internal/text/textfile"},
	"cmd/kmsd/internal/settings":   {"cmd/kmsd/internal/cli", "internal/node/config"},

	// The clients of any KMS endpoint. They import nothing of the server.
	"cmd/kmsd/internal/clientcmd": {"cmd/kmsd/internal/cli", "internal/client/ageplugin", "internal/client/envelope", "internal/client/k8splugin", "internal/client/kmsclient", "internal/client/luks", "internal/sys/durable", "internal/text/safetext"},
	"internal/client/ageplugin":   {"internal/client/envelope"},
	"internal/client/envelope":    {"internal/client/kmsclient", "internal/esdk"},
	"internal/client/k8splugin":   {"internal/client/kmsclient"},
	"internal/client/kmsclient":   {"internal/text/safetext", "internal/text/textfile"},
	"internal/client/luks":        {"internal/client/kmsclient", "internal/text/safetext", "internal/text/textfile"},

	// The server, which assembles all the others.
	"internal/node": slices.Concat([]string{
		"internal/node/config", "internal/node/operations", "internal/handlers/inventory", "internal/apis", "httpapi", "service", "service/adminapi", "service/kmsapi", "cluster",
		"audit/nodelogs", "backup", "backup/awss3", "crypto/attestation", "crypto/seal", "crypto/seal/shamir", "delivery", "trail", "usage",
		"webidentity", "xksclient", "internal/apitls", "internal/node/console", "internal/node/doctor", "internal/sys/durable", "internal/sys/failpoint", "internal/text/safetext", "internal/version", "internal/volume",
		"internal/handlers/kmipapi", "internal/kmip/kmipcert", "internal/kmip/kmipserver",
	}, serving),
	"internal/node/operations":       {"internal/handlers/inventory", "internal/handlers/kmipapi", "internal/handlers/valuerestore", "service", "service/adminapi", "service/iamapi", "service/kmsapi", "service/secretsapi", "service/ssmapi", "service/trailapi", "backup", "fsm", "trail", "webidentity", "wire/admin"},
	"internal/handlers/valuerestore": {"audit", "crypto", "fsm", "internal/handlers/chunkseal", "internal/handlers/kmipapi", "kms", "service", "service/kmsapi", "service/secretsapi", "service/ssmapi", "wire/admin"},
	"internal/node/config": {
		"service/kmsapi", "cluster", "audit", "backup/awss3", "crypto/attestation", "crypto/seal", "crypto/seal/awskms", "crypto/seal/pkcs11",
		"crypto/seal/shamir", "delivery", "fsm", "kms", "webidentity", "wire", "wire/admin",
		"internal/apitls", "internal/node/console", "internal/sys/durable", "internal/text/safetext", "internal/text/textfile",
	},

	// A node in a pod of the Helm chart, and its client of the Kubernetes API.
	"cmd/kmsd/internal/pod": {
		"cmd/kmsd/internal/kube", "internal/node", "internal/node/config", "internal/apitls", "internal/sys/durable",
		"audit", "cluster", "cluster/trust", "crypto", "crypto/seal", "fsm", "kms", "service",
	},
	"cmd/kmsd/internal/kube": {},

	"httpapi":                   slices.Concat([]string{"httpapi/internal/fastpath", "service", "iam/sigv4", "kms", "internal/apis", "internal/apitls", "internal/sys/directtcp"}, wires),
	"httpapi/internal/fastpath": {},
	"internal/sys/directtcp":    {},
	// The descriptions of the services.
	"internal/apis": append([]string{"kms"}, wires...),

	"service":                     append([]string{"crypto/attestation", "internal/apis", "internal/apis/policynames"}, serving...),
	"service/kmsapi":              append([]string{"service", "crypto/attestation", "crypto/seal/pkcs11", "xksclient"}, serving...),
	"service/iamapi":              append([]string{"service", "saml", "webidentity", "internal/text/safetext"}, serving...),
	"internal/handlers/kmipapi":   {"audit", "crypto", "fsm", "iam", "internal/handlers/pagetoken", "internal/handlers/valuemove", "kms", "service", "wire/admin"},
	"service/adminapi":            append([]string{"service", "trail", "internal/handlers/chunkseal", "internal/kmip/kmipcert"}, serving...),
	"internal/handlers/chunkseal": {},
	"internal/handlers/inventory": {"audit", "fsm", "kms", "service", "trail", "wire/admin"},
	"service/ssmapi":              append([]string{"service", "internal/esdk", "internal/handlers/pagetoken", "internal/handlers/valuemove"}, serving...),
	"service/secretsapi":          append([]string{"service", "internal/handlers/pagetoken", "internal/handlers/valuemove", "service/secretsapi/internal/rotation/endpoint", "service/secretsapi/internal/rotation/schedule"}, serving...),
	"internal/handlers/valuemove": {"audit", "crypto", "fsm", "internal/handlers/pagetoken", "kms", "service", "wire/admin"},
	"service/trailapi":            append([]string{"service", "trail"}, serving...),
	"cluster":                     {"cluster/gossip", "cluster/lease", "cluster/peernet", "cluster/raftstore", "cluster/snapstore", "cluster/trust", "fsm", "crypto", "crypto/seal", "kms", "internal/sys/durable", "internal/sys/failpoint", "internal/apitls", "internal/text/safetext", "internal/volume"},
	"cluster/gossip":              {"cluster/trust"}, // its tests run over real handshakes
	"cluster/lease":               {},
	"cluster/peernet":             {"cluster/trust", "internal/sys/directtcp"},
	"cluster/raftstore":           {"internal/sys/boltcheck", "internal/sys/durable"},
	"cluster/snapstore":           {"internal/sys/durable"},
	"cluster/trust":               {"crypto", "kms", "internal/sys/durable"},
	"backup":                      {"crypto", "fsm"},
	"backup/awss3":                {"internal/text/safetext"},
	"delivery":                    {"audit", "trail", "kms", "internal/sys/durable"},
	"fsm":                         {"kms"},
	"iam":                         {"kms", "internal/apis"},
	"iam/sigv4":                   {"kms"},
	"audit":                       {"kms", "internal/sys/durable", "internal/volume"},
	"audit/nodelogs":              {"audit", "internal/volume"},
	"trail":                       {"audit"},
	"usage":                       {"internal/sys/boltcheck", "trail", "audit", "fsm", "kms", "wire/admin"},
	"crypto":                      {"kms"},
	"crypto/attestation":          {"crypto", "kms"},
	"crypto/seal":                 {"kms", "internal/sys/durable"},
	"crypto/seal/awskms":          {"crypto/seal"},
	"crypto/seal/pkcs11":          {"crypto/seal", "internal/text/textfile"},
	"crypto/seal/shamir":          {"crypto/seal"},
	"webidentity":                 {"kms", "internal/sys/outbound", "internal/text/textfile"},
	"saml":                        {"kms", "webidentity"},
	"xksclient":                   {"crypto", "wire", "wire/xks", "internal/sys/outbound"},
	"kms":                         {},
	"wire":                        {},
	"wire/cloudtrail":             {"wire"},
	"wire/secretsmanager":         {"wire"},
	"wire/ssm":                    {"wire"},
	"wire/kms":                    {"wire"},
	"wire/sts":                    {"wire"},
	"wire/iam":                    {"wire"},
	"wire/admin":                  {"wire"},
	"wire/xks":                    {"wire"},
	// The API's CA, which is created along with the cluster's CA, and the certificates that it
	// issues.
	"internal/apitls": {"internal/text/textfile"},
	// The KMIP listener and its certificates.
	"internal/kmip/kmipcert":   {"fsm", "internal/apitls"},
	"internal/kmip/kmipserver": {"kms", "internal/apitls"},
	// The client that operator commands use to call a running node.
	"internal/client/adminclient": {"kms", "wire", "wire/admin"},
	"internal/node/console":       {},
	"cmd/kmsd/internal/seed":      {"crypto", "fsm", "kms", "service", "wire", "internal/apis", "internal/client/kmsclient", "internal/node/config", "internal/text/textfile"},
	"cmd/kmsd/internal/demo":      {"internal/client/kmsclient", "internal/kmip/kmipcert"},
	"kmsdtest":                    {"internal/node"},
	"internal/sys/durable":        {"kms", "internal/sys/failpoint"},
	"internal/esdk":               {},
	"internal/sys/failpoint":      {},
	"internal/sys/harden":         {},
	"internal/sys/outbound":       {},
	"internal/handlers/pagetoken": {},
	"internal/apis/policynames":   {"internal/apis"},
	"internal/text/safetext":      {},

	"service/secretsapi/internal/rotation/endpoint": {},
	"service/secretsapi/internal/rotation/schedule": {},

	"internal/text/textfile": {},
	"internal/version":       {},
	"internal/node/doctor":   {"audit", "audit/nodelogs", "internal/text/safetext", "internal/volume", "wire/admin"},
	"internal/sys/boltcheck": {},
	"internal/volume":        {"internal/sys/durable"},
	// The generator of the packages under wire.
	"wire/internal/wiregen": {},
	// Packages that only tests import.
	"internal/test/bucket":      {},
	"internal/test/canary":      {},
	"internal/test/deptest":     {},
	"internal/test/kept":        {},
	"internal/test/sweep":       {},
	"internal/test/manual":      {},
	"internal/test/samlidp":     {},
	"internal/test/fakekms":     {"internal/client/kmsclient"},
	"internal/test/guest":       {},
	"internal/test/memnet":      {},
	"internal/test/mongocrypt":  {},
	"internal/test/realcluster": {"internal/test/canary", "internal/test/manual", "internal/test/testport"},
	"internal/test/testcluster": {all},
	"internal/test/testkit":     {all},
	"internal/test/testport":    {},
	// Black-box tests and benchmarks of real processes.
	"bench/server":     {},    // measures other processes
	"bench/scale":      {all}, // builds whole states for them
	"test/integration": {"audit", "fsm", "kms"},
	// The client commands, with real programs.
	"test/buckets":    {},
	"test/containers": {},
	"test/rotation":   {},
	"test/disks":      {},
	"test/kmip":       {},
	"test/kubernetes": {},
	"test/helm":       {"cluster"},
	// Tests of the release artifacts.
	"test/release": {},
	// Three whole nodes, compared with a model of the key lifecycle.
	"test/model": {all},
	"test/deny":  {all},
	"test/usage": {all},
	// The simulator.
	"test/sim":          {"test/sim/overlay", "test/sim/result"},
	"test/sim/overlay":  {},
	"test/sim/result":   {},
	"test/sim/scenario": {all},
	"test/sim/simdisk":  {"test/sim/simrt"},
	"test/sim/simnet":   {"test/sim/simrt"},
	"test/sim/simrt":    {},
	// Two clusters, one the external key store of the other.
	"test/xks": {all},
}

// testOnly reports whether only tests may import a package.
func testOnly(pkg string) bool {
	return strings.HasPrefix(pkg, "internal/test/") || strings.HasPrefix(pkg, "test/sim")
}

// libraries lists the direct dependencies and the packages that may import each one. Tests and
// test-only packages may use all of them. An empty list means tests only.
var libraries = map[string][]string{
	// The recovery key pair, whose identity leaves the process once.
	"filippo.io/age": {"backup", "cmd/kmsd/internal/backupfile", "internal/client/ageplugin", "cmd/kmsd/internal/pod"},
	// ML-DSA, until Go 1.27 has it.
	"filippo.io/mldsa":           {"crypto"},
	"github.com/alecthomas/kong": {"cmd/kmsd", "cmd/kmsd/internal/nodecmd", "cmd/kmsd/internal/admincmd", "cmd/kmsd/internal/clientcmd", "cmd/kmsd/internal/settings"},
	// ML-KEM-512, which crypto/mlkem lacks, and secret sharing.
	"github.com/cloudflare/circl": {"crypto", "crypto/seal/shamir"},
	// ECDSA on a curve that crypto/ecdsa lacks.
	"github.com/decred/dcrd/dcrec/secp256k1/v4": {"crypto"},
	// C libraries without cgo.
	"github.com/ebitengine/purego": {"cmd/kmsd-pkcs11", "internal/test/mongocrypt"},
	"github.com/fxamacker/cbor/v2": {"fsm", "service", "cluster", "audit", "crypto", "crypto/attestation", "usage"},
	// The configuration file: strict, without dependencies of its own, maintained.
	"github.com/goccy/go-yaml": {"cmd/kmsd/internal/seed", "cmd/kmsd/internal/nodecmd", "internal/node/config"},
	// SAML signatures, and the XML trees that the signature library works on.
	"github.com/russellhaering/goxmldsig": {"saml"},
	"github.com/beevik/etree":             {"saml"},
	// The tokens of OpenID Connect providers, and their keys.
	"github.com/go-jose/go-jose/v4": {"webidentity", "cmd/kmsd/internal/kube"},
	"github.com/gorilla/mux":        {"httpapi"},
	"github.com/hashicorp/go-hclog": {"cluster", "cluster/peernet", "cluster/snapstore"},
	// memberlist's own encoding, used to validate its input.
	"github.com/hashicorp/go-msgpack/v2":  {"cluster/gossip"},
	"github.com/hashicorp/memberlist":     {"cluster/gossip"},
	"github.com/hashicorp/raft":           {"cluster", "cluster/peernet", "cluster/raftstore", "cluster/snapstore"},
	"github.com/hashicorp/raft-boltdb/v2": {"cluster/raftstore"},
	// The PROXY protocol, version 2, with which a load balancer reports the client's address. The
	// library is small and fuzzed, bounds lengths before it allocates, and refuses address families
	// that are not in the specification. v0.16.0 requires Go 1.26.9.
	"github.com/pires/go-proxyproto":      {"httpapi"},
	"github.com/prometheus/client_golang": {"internal/node", "httpapi", "service", "cluster", "cluster/gossip", "audit", "audit/nodelogs", "delivery", "internal/apitls", "internal/kmip/kmipserver", "xksclient"},
	"github.com/klauspost/compress":       {"audit", "audit/nodelogs", "internal/test/canary"},
	"github.com/ovh/kmip-go":              {"internal/handlers/kmipapi", "internal/test/kept", "test/deny"},
	"github.com/tidwall/btree":            {"fsm"},
	"go.etcd.io/bbolt":                    {"cluster/raftstore", "usage"},
	"go.opentelemetry.io/otel":            {"internal/node"},
	"golang.org/x/crypto":                 {"crypto", "crypto/seal", "cluster/trust"},
	"golang.org/x/sys":                    {"cmd/kmsd/internal/valuecmd", "cmd/kmsd/internal/nodecmd", "bench/server", "internal/sys/durable", "internal/node/doctor", "internal/sys/harden", "internal/volume", "cmd/kmsd-pkcs11", "cluster", "cluster/peernet", "audit", "delivery", "internal/node/config", "httpapi", "cmd/kmsd/internal/clientcmd", "cmd/kmsd/internal/machine"},
	"golang.org/x/time":                   {"service", "cmd/kmsd/internal/pod"}, // token buckets
	"golang.org/x/term":                   {"cmd/kmsd/internal/cli", "cmd/kmsd/internal/clientcmd", "cmd/kmsd/internal/valuecmd"},
	"google.golang.org/grpc":              {"internal/client/k8splugin"},
	"k8s.io/kms":                          {"internal/client/k8splugin"},
	// The linearizability checker.
	"github.com/anishathalye/porcupine":  {},
	"github.com/aws/aws-sdk-go-v2":       {"internal/client/adminclient", "cmd/kmsd/internal/demo", "cmd/kmsd/internal/seed", "kmsdtest", "crypto/seal/awskms", "backup/awss3", "bench/scale", "bench/server", "xksclient", "cmd/kmsd/internal/cli", "cmd/kmsd/internal/logincmd", "internal/node/config", "internal/client/kmsclient", "internal/client/envelope"},
	"github.com/aws/smithy-go":           {"internal/client/kmsclient"},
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

// below returns the packages that pkg may import, directly or transitively.
func below(pkg string) map[string]bool {
	reached := map[string]bool{pkg: true}
	for queue := []string{pkg}; len(queue) > 0; queue = queue[1:] {
		next := imports[queue[0]]
		if slices.Contains(next, all) {
			next = slices.Collect(maps.Keys(imports))
		}
		for _, p := range next {
			if !reached[p] {
				reached[p] = true
				queue = append(queue, p)
			}
		}
	}
	return reached
}

// allowed returns the reason why a file of pkg may not import path, or "" if it may. path is either
// relative to the module or a library's import path.
func allowed(pkg, path string, ours, test bool) string {
	switch {
	case imports[pkg] == nil:
		return "the package is not in the table"
	case !ours:
		return allowedLibrary(pkg, path, test)
	case imports[path] == nil:
		return "what is imported is not in the table"
	case test && (strings.HasPrefix(path, "internal/") || below(pkg)[path]):
		return ""
	case test:
		return "nothing that the package may import leads there"
	case testOnly(path) && !testOnly(pkg):
		return "only tests may import it"
	case !slices.Contains(imports[pkg], path) && !slices.Contains(imports[pkg], all):
		return "the table does not allow it"
	}
	return ""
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
