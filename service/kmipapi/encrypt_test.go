package kmipapi_test

import (
	"testing"
	"time"

	"github.com/ovh/kmip-go"
)

// Neither date can be changed once it is reached (KMIP 1.4, sections 3.25 and 3.26).
func TestDatesLimitEncryptionAndDecryption(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	date := c.Now().Add(time.Hour)
	stop, begin := attribute(kmip.AttributeNameProtectStopDate, date), attribute(kmip.AttributeNameProcessStartDate, date)
	stops, begins := c.create(active, stop), c.create(active, begin)

	c.Advance(time.Hour - time.Second)
	c.want(success, encryptBlock(stops))
	c.want(success, decryptBlock(stops))
	c.want(success, modify(stops, stop))
	c.want(success, encryptBlock(begins))
	c.want(refused, decryptBlock(begins))
	c.want(success, modify(begins, begin))

	c.Advance(time.Second)
	c.want(refused, encryptBlock(stops))
	c.want(success, decryptBlock(stops))
	c.want(refused, modify(stops, attribute(stop.AttributeName, date.Add(time.Hour))))
	c.want(success, encryptBlock(begins))
	c.want(success, decryptBlock(begins))
	c.want(refused, modify(begins, attribute(begin.AttributeName, date.Add(time.Hour))))
}
