package doctorcmd

import "github.com/kmsd/kmsd/server/doctor"

// A test in package commandtest parses the fixes that run kmsd.
const (
	fixSetUp         = "sudo kmsd setup"
	fixQuorum        = "ssh NODE " + doctor.FixStart
	fixProve         = "kmsd doctor --endpoint URL --recovery-identity FILE"
	fixOtherBackup   = "kmsd doctor --backup OTHER-FILE --recovery-identity FILE"
	fixOtherIdentity = "kmsd doctor --backup FILE --recovery-identity OTHER-FILE"
	fixPeers         = "kmsd doctor --cluster-peers MEMBER:9500"
	fixIncoming      = "sudo ufw allow from OTHER-NODES to any port CLUSTER-PORT  # or correct cluster.advertise and restart"
	fixCA            = "ssh NODE sudo -u kmsd kmsd ca >kmsd-ca.pem && export AWS_CA_BUNDLE=kmsd-ca.pem"
	fixCredentials   = "export AWS_PROFILE=OPERATOR-PROFILE"
	fixProxy         = `export NO_PROXY="$NO_PROXY,ENDPOINT-HOST"  # or make the proxy allow and reach the endpoint`
	fixRetire        = "sudo systemctl disable kmsd  # to join again instead, once kmsd doctor passes on a member: save the audit log, empty the data directory and run kmsd setup"
	fixUpgrade       = "ssh NODE sudo apt-get install ./NEW-PACKAGE"
	showStores       = "aws kms describe-custom-key-stores"
)
