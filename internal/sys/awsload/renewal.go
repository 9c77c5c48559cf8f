package awsload

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
)

// RetrieveUnexpired returns a provider's credentials, or the reason why they cannot be renewed. After a
// failed renewal, the SDK's cache hides the error and returns the expired session for at least a minute.
// That would prolong an outage, and report it as rejected credentials. An EC2 instance's credentials are
// kept, because AWS still accepts them while its metadata service is down.
func RetrieveUnexpired(ctx context.Context, provider aws.CredentialsProvider) (aws.Credentials, error) {
	found, err := provider.Retrieve(ctx)
	cache, cached := provider.(*aws.CredentialsCache)
	if err != nil || !cached || !found.Expired() || found.Source == ec2rolecreds.ProviderName {
		return found, err
	}
	cache.Invalidate()
	return cache.Retrieve(ctx)
}

// An unexpiredCache keeps the methods by which the SDK drops a session that AWS has rejected.
type unexpiredCache struct{ *aws.CredentialsCache }

// Retrieve implements aws.CredentialsProvider.
func (c unexpiredCache) Retrieve(ctx context.Context) (aws.Credentials, error) {
	return RetrieveUnexpired(ctx, c.CredentialsCache)
}
