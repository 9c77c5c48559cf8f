package manual_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// The unit's empty CapabilityBoundingSet= and its PrivateUsers=yes each defeat a capability that a drop-in adds.
func TestKeyStoreListenerNeedsNoCapability(t *testing.T) {
	recipe := manual.Section(t, manual.ExternalKeys, "Configure the listener")
	isUnprivileged := regexp.MustCompile(`listen: ':([2-9]\d{3}|\d{5})'`).MatchString(recipe)
	if !isUnprivileged || strings.Contains(recipe, "CAP_NET_BIND_SERVICE") {
		t.Errorf("the systemd unit cannot bind a port below 1024:\n%s", recipe)
	}
}
