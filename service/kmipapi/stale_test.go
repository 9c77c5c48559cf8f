package kmipapi_test

import (
	"strings"
	"testing"

	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/kmipapi"
)

func TestStaleNodeEncryptsOnlyUnderCommittedObjects(t *testing.T) {
	t.Parallel()
	k := start(t)
	c := k.client("db")
	old, committed := c.create(active), k.Machine.Index()
	recent, state := c.create(active), k.Machine.Snapshot()
	k.handler = kmipapi.NewHandler(k.NewServiceWith(func(cfg *service.Config) {
		cfg.StaleView = func() *fsm.View { return state.StaleView(fsm.Staleness{Committed: committed}) }
	}), k.Now)
	c.want(success, encryptBlock(old))
	c.want(success, decryptBlock(recent))
	response, _ := c.exchange(ttlv.MarshalTTLV(c.message(encryptBlock(recent))))
	if item := response.BatchItem[0]; !strings.Contains(item.ResultMessage, "was committed") {
		t.Errorf("got %+v", item)
	}
}
