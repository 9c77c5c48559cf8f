package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/kube"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/pod"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/settings"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/config"
)

// Kubernetes is "kmsd kubernetes".
type Kubernetes struct {
	Identity   kubernetesIdentity   `cmd:"" help:"Create a recovery identity in a new file or as shares, and print its public key for the chart. Run it on a workstation." example:"kmsd kubernetes identity recovery.txt"`
	Credential kubernetesCredential `cmd:"" help:"Decrypt a new cluster's root credential from standard input, and print it as an AWS credentials file. Run it on a workstation." example:"cat root-credential.age | kmsd kubernetes credential --recovery-identity recovery.txt"`
	Run        kubernetesRun        `cmd:"" effect:"changes" help:"Run the node of a pod, after creating or joining the cluster if its volume is empty. The chart's pods run this." example:"kmsd kubernetes run"`
	Restore    kubernetesRestore    `cmd:"" effect:"destroys" help:"Restore the cluster after all volumes are lost. Run it in a pod, with the recovery identity followed by the backup on standard input." example:"cat recovery.txt kmsd.backup | kubectl exec -i kmsd-0 -- kmsd kubernetes restore --keep-api-ca"`
	Recover    kubernetesRecover    `cmd:"" effect:"destroys" help:"Rebuild the cluster from this pod's volume after quorum is permanently lost. Run it in a paused pod." example:"kubectl exec -i kmsd-0 -- kmsd kubernetes recover --take-over"`
}

// podFlags is embedded by the commands that run in a pod.
type podFlags struct {
	cli.ConfigFile
	Config config.Config `embed:""`
	Pod    pod.Settings  `embed:""`
}

// open checks the settings only once it is clear that the command runs in a pod.
func (c *podFlags) open(std *cli.Streams) (*pod.Pod, error) {
	api, err := kube.NewClient(std.Getenv, kube.AccountDir)
	if err != nil {
		return nil, err
	}
	c.Config.SetEnvironment(settings.Environment(std))
	if err := c.Config.Finalize(); err != nil {
		return nil, &cli.ExitError{Code: cli.ExitUsage, Err: err}
	}
	p, err := pod.New(c.Pod, &c.Config, api, c.Config.Log.Logger(std.Err))
	if err != nil {
		return nil, &cli.ExitError{Code: cli.ExitUsage, Err: err}
	}
	return p, nil
}

type kubernetesRun struct{ podFlags }

// Run serves the probes, prepares the volume and runs the node.
func (c *kubernetesRun) Run(ctx context.Context, std *cli.Streams) error {
	p, err := c.open(std)
	if err != nil {
		return err
	}
	listener, err := std.Listen(":" + strconv.Itoa(int(c.Pod.HealthPort)))
	if err != nil {
		return err
	}
	member := p.Member()
	health := member.HealthServer()
	go health.Serve(listener) //nolint:errcheck // the liveness probe reports a failure
	defer health.Close()
	lock, err := p.Prepare(ctx)
	if errors.Is(err, context.Canceled) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(c.serve(ctx, std, p, member), lock.Release())
}

// serve runs the node until ctx is done, or until it turns out that it should not have started.
func (c *kubernetesRun) serve(ctx context.Context, std *cli.Streams, p *pod.Pod, member *pod.Member) error {
	ctx, stop := context.WithCancel(ctx)
	refusal := make(chan error, 1)
	go func() {
		err := p.Confirm(ctx)
		if refusal <- err; err != nil {
			stop()
		}
	}()
	server := Server{Config: c.Config, member: member}
	err := server.Run(ctx, std)
	stop()
	return errors.Join(err, <-refusal)
}

type kubernetesRestore struct {
	podFlags
	apiCAFlag
	Rehearsal bool `help:"Make a test copy, as kmsd init --rehearsal does."`
}

// Run prepares the first node from the backup on standard input.
func (c *kubernetesRestore) Run(ctx context.Context, std *cli.Streams) error {
	if err := server.CheckFIPSMode(); err != nil {
		return err
	}
	p, err := c.open(std)
	if err != nil {
		return err
	}
	b, err := cli.Interruptible(ctx, func() (*backupfile.Backup, error) { return backupfile.ReadStream(std.In) })
	if err != nil {
		return err
	}
	if _, err := b.Check(); err != nil {
		return err
	}
	if err := c.prepareRestore(std, b, c.Rehearsal, c.Config.Cluster.HoldVersion); err != nil {
		return err
	}
	if err := p.Restore(ctx, b.Machine, b.Keyring, c.KeepAPICA, c.Rehearsal); err != nil {
		return fmt.Errorf("restoring the cluster: %w", err)
	}
	return std.Printf("The cluster is restored as of %s: %s.\n"+afterRepair+"\nWARNING: %s.\n",
		b.Header.Created.Format(time.RFC3339), describeKeys(b.Header.Keys, b.Header.Accounts), c.describeAPICA(publishedCA, c.Rehearsal), restoreWarning(b))
}

const publishedCA = "a copy of ca.crt from the cluster's ConfigMap"

const afterRepair = `This pod now starts its node, and pods with empty volumes join it.
%s
Deletion, expiry and rotation of keys, secrets and parameters are paused until you run kmsd resume.
`

type kubernetesRecover struct {
	podFlags
	recoverFlags
}

// Run creates a single-node cluster from this pod's volume.
func (c *kubernetesRecover) Run(ctx context.Context, std *cli.Streams) error {
	p, err := c.open(std)
	if err != nil {
		return err
	}
	err = p.Recover(ctx, c.KeepAPICA, c.TakeOver, c.StopBefore, func(s *cluster.Survivor) error { return c.agree(ctx, std, &c.Config.Backup, s) })
	if err != nil {
		return recoverError(err)
	}
	return std.Printf("The cluster is recovered.\n"+afterRepair, c.describeClients(publishedCA))
}
