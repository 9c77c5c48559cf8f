package config

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/wire/admin"
)

// AWSPrices are the prices of AWS in us-east-1, in US dollars.
var AWSPrices = admin.Prices{
	KeyMonth: 1, Plain: 0.03, RSA2048: 0.03, Asymmetric: 0.15, DataKeyPairECC: 0.10, DataKeyPairRSA: 12,
	SecretMonth: 0.40, Secrets: 0.05, ParameterMonth: 0.05, Parameters: 0.05,
}

// PriceList returns AWSPrices with the configured prices applied.
func (c *Usage) PriceList() (admin.Prices, error) {
	out := AWSPrices
	names := map[string]*float64{
		"keyMonth": &out.KeyMonth, "plain": &out.Plain, "rsa2048": &out.RSA2048, "asymmetric": &out.Asymmetric,
		"dataKeyPairEcc": &out.DataKeyPairECC, "dataKeyPairRsa": &out.DataKeyPairRSA,
		"secretMonth": &out.SecretMonth, "secrets": &out.Secrets, "parameterMonth": &out.ParameterMonth, "parameters": &out.Parameters,
	}
	for _, text := range c.Prices {
		name, value, _ := strings.Cut(text, "=")
		price, err := strconv.ParseFloat(value, 64)
		if names[name] == nil || err != nil || price < 0 || math.IsInf(price, 0) || math.IsNaN(price) {
			return out, fmt.Errorf("--usage-prices: %q is not a valid price: use a value such as keyMonth=1, or asymmetric=0.15 for 10,000 requests", text)
		}
		*names[name] = price
	}
	return out, nil
}

func (c *Config) validateUsage() error {
	_, err := c.Usage.PriceList()
	return err
}
