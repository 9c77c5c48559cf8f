package pod

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/kube"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server/config"
)

// Settings are what a pod needs in addition to the node's settings. The chart sets the variables.
type Settings struct {
	ServiceAccount string   `env:"KMSD_POD_SERVICE_ACCOUNT" placeholder:"NAME" help:"The pods' service account. Only its tokens admit nodes. Required."`
	TokenFile      string   `env:"KMSD_POD_TOKEN_FILE" placeholder:"FILE" help:"This pod's projected token for the audience kmsd-join. Required."`
	HealthPort     uint16   `env:"KMSD_POD_HEALTH_PORT" default:"9700" help:"The port of the probes, over plain HTTP. It must be the same in all pods."`
	SealSecret     string   `env:"KMSD_POD_SEAL_SECRET" placeholder:"NAME" help:"A Secret whose item seal.key is copied to the key file that --seal names."`
	CreateSeal     bool     `env:"KMSD_POD_CREATE_SEAL" help:"Create that Secret along with the cluster, if it does not exist."`
	Recipient      string   `env:"KMSD_POD_RECIPIENT" placeholder:"age1…" help:"The public key of a new cluster's recovery identity. Without it, no cluster is created."`
	Account        string   `env:"KMSD_POD_ACCOUNT" placeholder:"ID" help:"The 12-digit ID of a new cluster's operator account. Default: random."`
	Sites          []string `env:"KMSD_POD_SITES" placeholder:"NAME,…" help:"The sites of the pods, in the order of their numbers."`
	NonVoters      bool     `env:"KMSD_POD_NON_VOTERS" help:"The pods after the third join as non-voters."`
}

const (
	// audience is the audience of the tokens with which pods join.
	audience = "kmsd-join"
	// minReplicas is the smallest cluster. A StatefulSet with fewer pods counts as stopped.
	minReplicas = 3
	// maxReplicas is the largest number of pods.
	maxReplicas = 5
)

// A Pod is this process's place in the StatefulSet.
type Pod struct {
	settings Settings
	node     *config.Config
	api      *kube.Client
	peers    *http.Client // calls the health ports of the other pods
	host     cluster.Host // replaces the network in tests
	log      *slog.Logger
	volume   volume
	// confirmed is false if Prepare has let the node start without having seen the marker.
	confirmed bool

	set     string // the StatefulSet's name
	ordinal int
	// domain follows the pod's name in its cluster address: ".SERVICE.NAMESPACE.svc:PORT".
	domain string
}

// New returns the pod that the node's name and cluster address describe. It sets the node's site.
func New(s Settings, node *config.Config, api *kube.Client, log *slog.Logger) (*Pod, error) {
	p := &Pod{settings: s, node: node, api: api, log: log, volume: newVolume(node.Data)}
	p.peers = &http.Client{Timeout: healthTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	name := node.NodeName()
	p.set = name[:max(0, strings.LastIndex(name, "-"))]
	var ok bool
	if p.ordinal, ok = p.ordinalOf(name); !ok {
		return nil, fmt.Errorf("--name must be the name of one of a StatefulSet's first %d pods, such as kmsd-0", maxReplicas)
	}
	if p.domain, ok = strings.CutPrefix(node.Cluster.Advertise, name); !ok || !strings.HasPrefix(p.domain, ".") {
		return nil, errors.New("--cluster-advertise must be the pod's DNS name, which starts with the pod's name")
	}
	if p.ordinal < len(s.Sites) {
		node.Site = s.Sites[p.ordinal]
	}
	return p, s.validate(node.Seal)
}

func (s *Settings) validate(seal string) error {
	switch {
	case s.ServiceAccount == "" || s.TokenFile == "":
		return errors.New("--service-account and --token-file are required")
	case s.Account != "" && !awstypes.ValidAccount(s.Account):
		return errors.New("--account must be 12 digits")
	case slices.ContainsFunc(s.Sites, func(site string) bool { return !fsm.ValidNodeName(site) }):
		return errors.New("--sites may contain letters, digits, hyphens, dots and underscores")
	case s.SealSecret != "" && !strings.HasPrefix(seal, fileSeal):
		return errors.New("--seal-secret requires --seal file:PATH")
	}
	return nil
}

func (p *Pod) name(ordinal int) string { return p.set + "-" + strconv.Itoa(ordinal) }

// address returns a pod's cluster address, which stays the same when its IP address changes.
func (p *Pod) address(ordinal int) string { return p.name(ordinal) + p.domain }

func (p *Pod) healthAddress(ordinal int) string {
	host, _, _ := net.SplitHostPort(p.address(ordinal)) // Config.Finalize has checked it
	return net.JoinHostPort(host, strconv.Itoa(int(p.settings.HealthPort)))
}

// ordinalOf returns the ordinal of one of the StatefulSet's pods.
func (p *Pod) ordinalOf(name string) (int, bool) {
	for i := range maxReplicas {
		if p.name(i) == name {
			return i, true
		}
	}
	return 0, false
}

// others returns the ordinals of the other pods in a StatefulSet of the given size.
func (p *Pod) others(replicas int) (ordinals []int) {
	for i := range min(max(replicas, minReplicas), maxReplicas) {
		if i != p.ordinal {
			ordinals = append(ordinals, i)
		}
	}
	return ordinals
}
