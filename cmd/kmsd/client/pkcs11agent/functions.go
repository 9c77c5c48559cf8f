package pkcs11agent

import (
	"maps"
	"math"
	"slices"
)

// A function has p11-kit's descriptions of its arguments and results, which each message repeats.
type function struct {
	request, response string
	serve             func(*connection, *reader) response
}

// functions are listed by p11-kit's numbers.
var functions = map[uint32]function{
	1:  {"ayyay", "", doNothing},   // C_Initialize
	2:  {"", "", closeAllSessions}, // C_Finalize
	3:  {"", "vsusv", getInfo},
	4:  {"yfu", "au", getSlotList},
	5:  {"u", "ssuvv", getSlotInfo},
	6:  {"u", "ssssuuuuuuuuuuuvvs", getTokenInfo},
	7:  {"ufu", "au", getMechanismList},
	8:  {"uu", "uuu", getMechanismInfo},
	10: {"uu", "u", openSession},
	11: {"u", "", closeSession},
	12: {"u", "", closeAllSessions},
	13: {"u", "uuuu", inSession(getSessionInfo)},
	18: {"uuay", "", doNothing}, // C_Login: the token needs no PIN, but many programs insist on sending one
	19: {"u", "", doNothing},    // C_Logout
	24: {"uufA", "aAu", inSession(getAttributeValue)},
	26: {"uaA", "", inSession(findObjectsInit)},
	27: {"ufu", "au", inSession(findObjects)},
	28: {"u", "", inSession(findObjectsFinal)},
	42: {"uMu", "", inSession(signInit)},
	43: {"uayfy", "ay", inSession(sign)},
}

const (
	// name is that of the only slot, its token and their manufacturer.
	name    = "kmsd"
	slotID  = 0
	unknown = math.MaxUint64
)

func doNothing(*connection, *reader) response { return success(nil) }

func getInfo(*connection, *reader) response {
	return success(values(nil).version(2, 40).text(name, 32).ulongs(0).text("kmsd pkcs11-agent", 32).version(1, 0))
}

func getSlotList(_ *connection, in *reader) response {
	in.bool() // whether the slot must have a token
	return success(list([]uint64{slotID}, in.length()))
}

func getSlotInfo(*connection, *reader) response {
	return success(values(nil).text(name, 64).text(name, 32).ulongs(ckfTokenPresent).version(1, 0).version(1, 0))
}

func getTokenInfo(c *connection, _ *reader) response {
	v := values(nil).text(name, 32).text(name, 32).text("pkcs11-agent", 16).text("1", 16) // label, manufacturer, model, serial number
	v = v.ulongs(ckfTokenInitialized|ckfWriteProtected, maxSessions, uint64(len(c.sessions)), maxSessions, unknown)
	v = v.ulongs(255, 0, unknown, unknown, unknown, unknown) // the longest and shortest PIN, and the memory
	return success(v.version(1, 0).version(1, 0).text("", 16))
}

// mechanisms has each one's smallest and largest key in bits, and its flags.
var mechanisms = map[uint64][]uint64{
	ckmRSAPKCS:    {2048, 4096, ckfSign},
	ckmRSAPKCSPSS: {2048, 4096, ckfSign},
	ckmECDSA:      {256, 521, ckfSign | ckfECPrimeField | ckfECNamedCurve | ckfECUncompress},
}

func getMechanismList(_ *connection, in *reader) response {
	in.ulong() // the slot
	return success(list(slices.Sorted(maps.Keys(mechanisms)), in.length()))
}

func getMechanismInfo(_ *connection, in *reader) response {
	in.ulong() // the slot
	if info, ok := mechanisms[in.ulong()]; ok {
		return success(values(nil).ulongs(info...))
	}
	return failure(ckrMechanismInvalid)
}

// A session holds what a program has begun.
type session struct {
	flags   uint64
	search  *search
	signing *signing
}

func openSession(c *connection, in *reader) response {
	if len(c.sessions) == maxSessions {
		return c.refuse(ckrSessionCount, "the program has 4,096 open sessions")
	}
	in.ulong() // the slot
	c.lastSession++
	c.sessions[c.lastSession] = &session{flags: in.ulong()}
	return success(values(nil).ulongs(c.lastSession))
}

func closeSession(c *connection, in *reader) response {
	delete(c.sessions, in.ulong())
	return success(nil)
}

func closeAllSessions(c *connection, _ *reader) response {
	clear(c.sessions)
	return success(nil)
}

// inSession serves a function whose first argument is a session.
func inSession(serve func(*connection, *session, *reader) response) func(*connection, *reader) response {
	return func(c *connection, in *reader) response {
		s := c.sessions[in.ulong()]
		if s == nil {
			return failure(ckrSessionHandleInvalid)
		}
		return serve(c, s, in)
	}
}

func getSessionInfo(_ *connection, s *session, _ *reader) response {
	state := uint64(cksROPublicSession)
	if s.flags&ckfRWSession != 0 {
		state = cksRWPublicSession
	}
	return success(values(nil).ulongs(slotID, state, s.flags, 0))
}
