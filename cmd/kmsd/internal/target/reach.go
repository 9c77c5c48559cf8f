package target

// A Reach says what a command acts on, and so where its target may come from. It is one of Account,
// Cluster and Node, with any of the traits.
type Reach uint

// What a command acts on.
const (
	Account Reach = 1 << iota // the caller's own account
	Cluster                   // the cluster, through any of its nodes
	Node                      // one node, so the command never fails over
)

// The traits of an admin command.
const (
	// Changes marks a command that changes what it reaches, or saves a backup of it.
	Changes Reach = Node << (iota + 1)
	// Unsigned marks a command that needs no credentials on the admin socket.
	Unsigned
	// LocatesFiles marks a command for which --data also says where files are.
	LocatesFiles
	// StaysLocal marks a reading command that neither the AWS configuration nor a login may redirect.
	StaysLocal
	// NeedsURL marks a command that the admin socket cannot serve.
	NeedsURL
	// Offline marks a command that calls no node with its current flags.
	Offline
)

// Has reports whether r includes all of other.
func (r Reach) Has(other Reach) bool { return r&other == other }

// changesOthers reports whether the command changes more than the caller's own account.
func (r Reach) changesOthers() bool { return r.Has(Changes) && !r.Has(Account) }

// A Command declares what it acts on. KmsdOnly, KmsdOrAWS, AdminRemote and Local declare the reach of the commands
// that embed them. A command that embeds Admin declares its own.
type Command interface {
	Reach() Reach
}
