package admin

// The values of a node's setting api.custody, which says where it accepts the custody calls.
const (
	CustodyNetwork = "network"
	CustodySocket  = "socket"
)

// OnlyAtSocket ends the message of the AccessDeniedException with which a node refuses a custody call
// that has come over the network.
const OnlyAtSocket = " only at a node's admin socket."
