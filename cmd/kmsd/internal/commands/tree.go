//go:build unix

package commands

import (
	"github.com/kmsd/kmsd/cmd/kmsd/internal/accesscmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/admincmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/auditcmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupcmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/doctorcmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/encryptcmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/keycmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/kmipcmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/logincmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/migratecmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/nodecmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/policycmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/valuecmd"
)

// commandTree is the whole command line.
type commandTree struct {
	Dev              nodecmd.Dev                `cmd:"" effect:"changes" help:"Run a development cluster in one process, on the loopback interface. Without a command, each SIGUSR1 stops one node, so that you can try a failover." example:"kmsd dev --data ./dev-cluster"`
	Setup            nodecmd.Setup              `cmd:"" effect:"changes" help:"Set up this machine as a node: write the configuration, create the seal, create or join a cluster, and start the service. Run it as root. It asks for what it cannot determine, and is safe to run again." example:"kmsd setup --init --api-name kms.example.com"`
	Init             nodecmd.Init               `cmd:"" effect:"changes" help:"Create a cluster and its first node. Run it once; it prints the root credential and the recovery identity." example:"kmsd init --config /etc/kmsd/kmsd.yaml --account 123456789012"`
	Join             nodecmd.Join               `cmd:"" effect:"changes" help:"Add this node to an existing cluster. Run it once, before kmsd server." example:"kmsd join --config /etc/kmsd/kmsd.yaml --token kmsd1.EXAMPLE kms1.example.com:9500"`
	Server           nodecmd.Server             `cmd:"" effect:"changes" help:"Run a node that was set up with kmsd init or kmsd join." example:"kmsd server --config /etc/kmsd/kmsd.yaml"`
	Kubernetes       nodecmd.Kubernetes         `cmd:"" help:"Install and run a cluster with the Helm chart."`
	Login            logincmd.Login             `cmd:"" effect:"changes" help:"Save a cluster's URL, its CA and your credential as an AWS profile. With --sso, you sign in at the identity provider. Otherwise an invitation or an access key comes from the terminal, standard input or the environment." example:"kmsd login https://kms.example.com"`
	Logout           logincmd.Logout            `cmd:"" effect:"destroys" help:"Delete the sign-in or the access key that kmsd login has saved. The profile keeps its URL and CA." example:"kmsd logout"`
	Credentials      logincmd.Credentials       `cmd:"" effect:"reads" help:"Print the session of kmsd login --sso as JSON, and renew it when needed. AWS's tools run this as the profile's credential_process." example:"kmsd credentials --profile kmsd"`
	Whoami           logincmd.Whoami            `cmd:"" effect:"reads" help:"Show the endpoint, principal and Region in use, what admin commands would call, and where each came from." example:"kmsd whoami"`
	Console          logincmd.Console           `cmd:"" effect:"reads" help:"Print a link that signs you in to the web console with your own rights. It works once, for five minutes." example:"kmsd console --endpoint https://kms.example.com"`
	Status           admincmd.Status            `cmd:"" effect:"reads" help:"Show the status of a node. The exit code is 0 only if the node is ready to serve requests." example:"kmsd status --endpoint https://kms1.example.com:9400"`
	Doctor           doctorcmd.Doctor           `cmd:"" effect:"reads" help:"Check this machine or a cluster, and show the fix for each finding. With the recovery identity, also prove that a backup restores. The exit code is 1 if a check fails." example:"kmsd doctor --endpoint https://kms.example.com"`
	Members          admincmd.Members           `cmd:"" effect:"reads" help:"List the members of the cluster." example:"kmsd members --endpoint https://kms.example.com"`
	Token            admincmd.Token             `cmd:"" help:"Create, list and revoke join tokens."`
	Leave            admincmd.Leave             `cmd:"" effect:"destroys" help:"Permanently remove a running node from the cluster and erase its keys. A node that is only stopped remains a member." example:"kmsd leave kms3"`
	RemovePeer       admincmd.RemovePeer        `cmd:"" effect:"destroys" help:"Permanently remove a dead member from the cluster." example:"kmsd remove-peer MEMBER-ID"`
	RootCredential   admincmd.RootCredential    `cmd:"" help:"Replace the operator account's root credential."`
	Account          admincmd.Account           `cmd:"" help:"Create, list and close accounts, and replace their root credentials."`
	Key              keycmd.Commands            `cmd:"" help:"Create, list, rotate, disable and delete keys."`
	Secret           valuecmd.Secret            `cmd:"" help:"Store, read and roll back secrets."`
	Parameter        valuecmd.Parameter         `cmd:"" help:"Store and read parameters."`
	Run              valuecmd.Run               `cmd:"" effect:"reads" help:"Start a program with secrets as variables or as files in memory. Nothing starts if a value is missing or cannot be read." example:"kmsd run --secret shop/env -- ./server"`
	RunChild         valuecmd.RunChild          `cmd:"" hidden:"" help:"Create a program's files in memory, and start it. kmsd run --watch calls this."`
	Sign             keycmd.Sign                `cmd:"" effect:"reads" help:"Sign a file of any size, in a form that OpenSSL verifies." example:"kmsd sign --key release -o app.sig app.tar"`
	Verify           keycmd.Verify              `cmd:"" effect:"reads" help:"Verify a file's signature, also offline. The exit code is 0 only if it is valid." example:"kmsd verify --key release --signature app.sig app.tar"`
	SSHAgent         keycmd.SSHAgent            `cmd:"" effect:"reads" name:"ssh-agent" help:"Serve signing keys to OpenSSH and git, for logins, signed commits and an SSH CA. The private keys stay in the cluster." example:"kmsd ssh-agent --key ssh --socket ~/.ssh/kmsd.sock"`
	PKCS11Agent      keycmd.PKCS11Agent         `cmd:"" effect:"reads" name:"pkcs11-agent" help:"Serve RSA and ECDSA signing keys to OpenSSL, nginx, Java and other PKCS #11 programs, through p11-kit-client.so. The private keys stay in the cluster." example:"kmsd pkcs11-agent --key ca --socket ~/.kmsd/pkcs11.sock"`
	CSR              keycmd.CSR                 `cmd:"" effect:"reads" name:"csr" help:"Print an X.509 certificate signing request for a signing key." example:"kmsd csr --key release --subject /O=Example/CN=Releases >release.csr"`
	API              encryptcmd.API             `cmd:"" name:"api" help:"Send one signed call to KMS, Secrets Manager or Parameter Store, and print the response as JSON. It never falls back to AWS." example:"kmsd api GenerateRandom '{\"NumberOfBytes\":16}'"`
	Migrate          migratecmd.Migrate         `cmd:"" help:"Copy secrets and parameters from AWS or Vault."`
	App              accesscmd.App              `cmd:"" help:"Give applications access to keys, secrets and parameters."`
	SSO              admincmd.SSO               `cmd:"" name:"sso" help:"Set up, show and remove single sign-on."`
	User             accesscmd.User             `cmd:"" help:"Give people access, and end it when they leave."`
	Team             accesscmd.Team             `cmd:"" help:"Give teams of people access to keys, secrets and parameters."`
	XKS              admincmd.XKS               `cmd:"" name:"xks" help:"Manage the external key stores (XKS) through which AWS KMS uses keys of this cluster."`
	KMIP             kmipcmd.KMIP               `cmd:"" name:"kmip" help:"Manage the clients and objects of the KMIP listener, from which databases, storage systems and hypervisors get their keys."`
	Usage            admincmd.Usage             `cmd:"" effect:"reads" help:"Show each account's usage and cost for a month, in key-months and requests as on the AWS KMS price list." example:"kmsd usage --month 2026-12"`
	Backup           backupcmd.Backup           `cmd:"" help:"Create, verify and compare backups of the whole cluster."`
	Restore          backupcmd.Restore          `cmd:"" effect:"destroys" help:"Roll the running cluster back to a backup, after listing the changes and saving an undo file. With --key, restore only a key's lost material or one deleted key, which comes back disabled, with a key policy that names only its account. With --resource, restore only one secret, parameter or KMIP object. With --missing, add all keys and values that the cluster lacks, and remove nothing." example:"kmsd restore kmsd.backup --key arn:aws:kms:us-east-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab --recovery-identity recovery.txt"`
	RestoreAgreement backupcmd.RestoreAgreement `cmd:"" effect:"changes" help:"Allow the operators to restore one key, secret, parameter or KMIP object from a backup. Run it as an administrator of the resource's account; the agreement expires after three days." example:"kmsd restore-agreement arn:aws:kms:us-east-1:222233334444:key/1234abcd-12ab-34cd-56ef-1234567890ab --endpoint https://kms.example.com"`
	StaleReads       admincmd.StaleReads        `cmd:"" help:"Start or stop reads without a quorum on one node."`
	Recover          nodecmd.Recover            `cmd:"" effect:"destroys" help:"Rebuild the cluster from this node after quorum is permanently lost. The node must be stopped." example:"kmsd recover --take-over --config /etc/kmsd/kmsd.yaml"`
	Unfence          admincmd.Unfence           `cmd:"" effect:"changes" help:"Let this node serve again after a mistaken take-over has fenced it. Run it on each node of the old cluster." example:"kmsd unfence"`
	Resume           admincmd.Resume            `cmd:"" effect:"destroys" help:"Resume the deletion, expiry and rotation of keys after a restore, a recovery or a jump of the clocks." example:"kmsd resume"`
	RepairTime       admincmd.RepairTime        `cmd:"" effect:"destroys" help:"Set the cluster's time back after the clocks were ahead." example:"kmsd repair-time"`
	Seal             nodecmd.Seal               `cmd:"" help:"Change the seal that protects a node's root key."`
	RotateCA         admincmd.RotateCA          `cmd:"" effect:"changes" name:"rotate-ca" help:"Rotate the API CA. Run it once to create the next CA, and again with --finish when clients trust both the old and the new CA. Then remove the old one from every client." example:"kmsd rotate-ca"`
	RotateRoot       admincmd.RotateRoot        `cmd:"" effect:"changes" help:"Rotate the cluster's root key, which encrypts everything on the nodes' disks. The rotation runs in the background while the cluster keeps serving requests." example:"kmsd rotate-root"`
	RotateRecovery   admincmd.RotateRecovery    `cmd:"" effect:"destroys" help:"Create a new recovery identity and encrypt future backups to it. The identity is printed only once, or split among holders. The command asks whether to rotate the root key too, unless a flag says so." example:"kmsd rotate-recovery --rotate-root --holder ada.pub --holder bo.pub --holder cy.pub --threshold 2 --shares-dir shares"`
	Unseal           admincmd.Unseal            `cmd:"" effect:"changes" help:"Submit one share to a node that is waiting to be unsealed (seal shamir:…). The share is read from the terminal or from standard input." example:"kmsd unseal"`
	CA               admincmd.CA                `cmd:"" effect:"reads" name:"ca" help:"Print the API CA certificate, for use as AWS_CA_BUNDLE." example:"kmsd ca >kmsd-ca.pem"`
	Config           configCmd                  `cmd:"" help:"Check a node's configuration, or read and change the cluster settings."`
	Audit            auditcmd.Audit             `cmd:"" help:"Search and verify the audit log."`
	Explain          policycmd.Explain          `cmd:"" effect:"reads" help:"Explain why a request is allowed or denied, and show the deciding or the nearest statement. The exit code is 0 in both cases." example:"kmsd explain ann Decrypt orders"`
	Policy           policycmd.Policy           `cmd:"" help:"Check policies, and refresh those that kmsd has generated."`
	Encrypt          encryptcmd.Encrypt         `cmd:"" effect:"reads" help:"Encrypt a file of any size under a KMS key, in the AWS Encryption SDK's format." example:"kmsd encrypt --key alias/app --context app=billing -o report.enc report.pdf"`
	Decrypt          encryptcmd.Decrypt         `cmd:"" effect:"reads" help:"Decrypt a file from kmsd encrypt or an AWS Encryption SDK. Standard output is unverified until the exit code is 0." example:"kmsd decrypt --context app=billing -o report.pdf report.enc"`
	Inspect          encryptcmd.Inspect         `cmd:"" help:"Show the keys and the encryption context of encrypted files. It makes no KMS call, so what it shows is not authenticated." example:"kmsd inspect report.enc"`
	Rewrap           encryptcmd.Rewrap          `cmd:"" effect:"changes" help:"Move encrypted files to another KMS key, in place. Each is encrypted again with a new data key. With --rows, move the ciphertexts of a table." example:"kmsd rewrap --key alias/new report.enc"`
	Age              encryptcmd.Age             `cmd:"" help:"Create recipients and identities for the age plugin, age-plugin-kmsd."`
	Disk             encryptcmd.Disk            `cmd:"" help:"Unlock LUKS2 volumes and ZFS datasets with a KMS key."`
	K8sPlugin        encryptcmd.K8sPlugin       `cmd:"" effect:"reads" name:"k8s-plugin" help:"Serve the Kubernetes API server as its KMS v2 plugin, which encrypts secrets in etcd." example:"kmsd k8s-plugin --key alias/kubernetes"`
	Version          versionCmd                 `cmd:"" help:"Print the version." example:"kmsd version --json"`
	Completion       completionCmd              `cmd:"" help:"Print a shell completion script. Tab also completes the names of keys, secrets, parameters, applications and teams, if you have an access key or an unexpired sign-in." example:"source <(kmsd completion bash)"`
	Complete         completeCmd                `cmd:"" hidden:"" help:"Print the completions for the last word of a command line. The completion scripts call this."`
	Man              manCmd                     `cmd:"" help:"Print the man page." example:"kmsd man | man -l -"`
}
