import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useSession } from '../../session/context';
import { Code } from '../../ui/Code';
import { Empty } from '../../ui/Empty';
import { Loaded } from '../../ui/Loaded';
import { useLoad } from '../../ui/useLoad';
import type { KeyMetadata } from '../api';
import { Commands } from '../Commands';
import type { KeyProps } from '../useKey';

interface Output {
  PublicKey: string;
  SigningAlgorithms?: string[];
  EncryptionAlgorithms?: string[];
  KeyAgreementAlgorithms?: string[];
  EncapsulationAlgorithms?: string[];
}

/** Wraps a base64 SubjectPublicKeyInfo as in RFC 7468, section 13. */
function toPem(base64: string): string {
  return ['-----BEGIN PUBLIC KEY-----', ...(base64.match(/.{1,64}/g) ?? []), '-----END PUBLIC KEY-----', ''].join('\n');
}

function algorithms(key: Output): string {
  return [key.SigningAlgorithms, key.EncryptionAlgorithms, key.KeyAgreementAlgorithms, key.EncapsulationAlgorithms]
    .flatMap((names) => names ?? [])
    .join(', ');
}

function PublicKey({ metadata: { Arn, KeyId } }: { metadata: KeyMetadata }) {
  const { client } = useSession();
  const state = useLoad((signal) => client.kms<Output>('GetPublicKey', { KeyId: Arn }, { signal }), [client, Arn]);
  const download = state.data && (
    <Button
      iconName="download"
      download={`${KeyId}.pem`}
      href={`data:application/x-pem-file,${encodeURIComponent(toPem(state.data.PublicKey))}`}
    >
      Download
    </Button>
  );
  return (
    <Container
      header={
        <Header actions={download} description="You can share it with anyone. The private key is never shown.">
          Public key
        </Header>
      }
      footer={<Commands calls={[{ operation: 'GetPublicKey', input: { KeyId } }]} />}
    >
      <Loaded state={state} what="the public key">
        {(key) => (
          <SpaceBetween size="m">
            <Code text={toPem(key.PublicKey)} label="Public key in PEM format" />
            <KeyValuePairs items={[{ label: 'Algorithms', value: algorithms(key) }]} />
          </SpaceBetween>
        )}
      </Loaded>
    </Container>
  );
}

export function PublicKeyTab({ subject: { metadata } }: KeyProps) {
  if (!metadata.KeyState.startsWith('Pending')) return <PublicKey metadata={metadata} />;
  const advice = metadata.KeyState === 'PendingImport' ? 'Import the key material' : 'Cancel the deletion';
  return <Empty title="The public key is not available">{advice} to see it.</Empty>;
}
